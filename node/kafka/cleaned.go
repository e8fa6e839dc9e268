package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// compressCleaned compresses a page of records that the cleaner has copied. Kafka's cleaner keeps each batch's codec. Ours keeps
// no batches, and remembers only the codec that a producer has last used, so the topic's consumers already need that one.
// The page stays as it is if anything goes wrong, because consumers read it either way.
func (s *server) compressCleaned(ctx context.Context, q pageQuery, p *page) {
	at := topiclog.Cursor{TopicID: q.key.TopicID, Offset: q.offset}
	codec := batchesOf(s.logs).CleanedCodec(q.key.Topic, q.key.Partition, at)
	if codec == kafkabatch.None || codec > q.newestCodec || p.count == 0 || p.codec != kafkabatch.None {
		return
	}
	select {
	case u := <-s.unpackers:
		defer func() { s.unpackers <- u }()
		if packed, err := u.packBatches(codec, p.batches); err == nil && len(packed) < len(p.batches) {
			recycle(p.batches)
			p.batches, p.codec = packed, codec
		}
	case <-ctx.Done():
	}
}

// packBatches takes batches without compression, and compresses each of them.
func (u *unpacker) packBatches(codec kafkabatch.Codec, batches []byte) (packed []byte, err error) {
	for len(batches) > 0 {
		var raw kafkabatch.Batch
		var b kmsg.RecordBatch
		if raw, batches, err = kafkabatch.Cut(batches); err == nil {
			err = b.ReadFrom(raw)
		}
		if err == nil {
			b.Attributes |= int16(codec)
			b.Records, err = u.pack(codec, b.Records)
		}
		if err != nil {
			return nil, err
		}
		sealed := sealBatch(&b)
		packed = append(packed, sealed...)
		recycle(sealed)
	}
	return packed, nil
}
