package fetch

import (
	"context"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// compressCleaned compresses a page of records that the cleaner has copied. Kafka's cleaner keeps each batch's codec. Ours keeps
// no batches, and remembers only the codec that a producer has last used, so the topic's consumers already need that one.
// The page stays as it is if anything goes wrong, because consumers read it either way.
func (h *Handlers) compressCleaned(ctx context.Context, q pageQuery, p *page) {
	at := topiclog.Cursor{TopicID: q.key.TopicID, Offset: q.offset}
	codec := topiclog.RawOf(h.Logs).CleanedCodec(q.key.Topic, q.key.Partition, at)
	if codec == kafkabatch.None || codec > q.newestCodec || p.count == 0 || p.codec != kafkabatch.None {
		return
	}
	u, err := h.Unpackers.Take(ctx)
	if err != nil {
		return
	}
	defer h.Unpackers.Release(u)
	if packed, err := u.CompressBatches(codec, p.batches); err == nil && len(packed) < len(p.batches) {
		buffers.Put(p.batches)
		p.batches, p.codec = packed, codec
	}
}
