package fetch

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// A page is the result of one read: records in the order of their offsets, encoded as Kafka's batches. It has one owner, which
// recycles its buffers.
type page struct {
	batches []byte
	// pieces stands in place of batches if those were left in the buffers of memory, into which the log was read.
	pieces wire.Pieces
	memory buffers.Set
	// count is the number of records. A page without any can still have a marker.
	count int
	// codec is the newest that any of the batches has.
	codec kafkabatch.Codec
	// next is the offset after the batches. start and highWaterMark are the bounds of the log, which for a reader of committed
	// records ends before the first open one.
	next, start, highWaterMark uint64
	// confirmedAt is a time of the server's clock. The high-water mark covers all that was acknowledged before it.
	confirmedAt time.Duration
}

func (p *page) size() int { return len(p.batches) + p.pieces.Size() }

func (p *page) isEmpty() bool { return len(p.batches)+len(p.pieces) == 0 }

// A pageQuery says what a reader wants next.
type pageQuery struct {
	key      topic.Key
	offset   uint64
	maxBytes int
	// newestCodec is the last that the reader understands. Batches with a later one are decompressed for it.
	newestCodec kafkabatch.Codec
	// isFollowUp and wantsAll are the fields of kafkabatch.Reading. wantsAll stands for the isolation level read_uncommitted.
	isFollowUp, wantsAll bool
	// takesPieces allows a page with pieces.
	takesPieces bool
	// known is what the leader has said in the present round (leaders.go).
	known knownBounds
}

// readPage asks the log for maxBytes, and returns at most limit, but always one batch if there is any.
func readPage(ctx context.Context, logs *topiclog.Client, q pageQuery, limit int, wait time.Duration) (*page, error) {
	var memory buffers.Set
	defer memory.Release()
	for {
		events, kept, err := q.fetch(ctx, logs, wait, &memory)
		if err == nil && q.takesPieces {
			if p := pageInPlace(events, kept, limit, memory); p != nil {
				memory = nil
				return p, nil
			}
		}
		if err == nil {
			return encodePage(events, kept, q.offset, limit), nil
		}
		lost, isLost := errors.AsType[*topiclog.LostError](err)
		if !isLost {
			return nil, err
		}
		// A client that hears OFFSET_OUT_OF_RANGE jumps to the end, so it must hear that only if its offset is outside the log.
		start, end, err := logs.Bounds(ctx, q.key.Topic, q.key.Partition)
		switch {
		case err != nil:
			return nil, err
		case start.TopicID != q.key.TopicID: // this node's copy of the topics lags
			return nil, kerr.NotLeaderForPartition
		case q.offset < start.Offset || q.offset > end.Offset:
			return nil, kerr.OffsetOutOfRange
		case lost.Next.Offset <= q.offset: // the log has just grown
			return nil, kerr.NotLeaderForPartition
		}
		q.offset = lost.Next.Offset // the loss of these events was accepted, and clients take a hole for compaction
	}
}

func (q pageQuery) fetch(
	ctx context.Context, logs *topiclog.Client, wait time.Duration, memory *buffers.Set,
) (topiclog.Page, []kafkabatch.Stored, error) {
	how := kafkabatch.Reading{
		MaxBytes:     q.maxBytes,
		Wait:         wait,
		KeepsBatches: q.newestCodec != kafkabatch.None,
		IsFollowUp:   q.isFollowUp,
		NeedsEnd:     true,
		WantsAll:     q.wantsAll,
		StaysInZone:  true,
		Memory:       memory,

		DefersArchive: wait == 0, // a tail waits for it, so that the request's other partitions needn't
	}
	events, kept, err := topiclog.RawOf(logs).FetchWithin(ctx, q.known.LeaderBounds, q.key, q.offset, how)
	if !slices.ContainsFunc(kept, func(b kafkabatch.Stored) bool { return b.Codec() > q.newestCodec }) {
		return events, kept, err
	}
	how.KeepsBatches = false
	return topiclog.RawOf(logs).FetchWithin(ctx, q.known.LeaderBounds, q.key, q.offset, how)
}

// pageInPlace returns a page that takes the memory of a read over, and copies only the beginning of each batch.
//
// It returns nil if anything has to be encoded, or if the batches are so small that they would be copied
// anyway. It also does so if the page would hold more memory than a copy, as when the limit leaves most batches out,
// or if other readers share the memory.
func pageInPlace(from topiclog.Page, kept []kafkabatch.Stored, limit int, memory buffers.Set) *page {
	if len(from.Events) > 0 || len(kept) == 0 || endOf(kept[len(kept)-1]) < from.Next.Offset {
		return nil
	}
	size, count := len(kept[0].Batch), 1
	for ; count < len(kept) && size+len(kept[count].Batch) <= limit; count++ {
		size += len(kept[count].Batch)
	}
	if held := wire.Pieces(memory).Capacity(); size < count*wire.MinSpliced || held < size || held > memoryFor(size) {
		return nil
	}
	p := &page{start: from.Start.Offset, highWaterMark: from.End.Offset, memory: memory}
	p.pieces = make(wire.Pieces, 0, 2*count)
	heads := make([]byte, 0, count*headBytes)
	for _, b := range kept[:count] {
		heads = appendHead(heads, b)
		p.pieces = append(p.pieces, heads[len(heads)-headBytes:], b.Batch[headBytes:])
		p.note(b)
	}
	return p
}

// headBytes is the size of a batch's first offset, its length and its leader epoch.
const headBytes = records.LengthEnd + 4

// appendHead adds the beginning of a batch, with the two fields that a broker sets. The checksum covers neither.
func appendHead(out []byte, b kafkabatch.Stored) []byte {
	out = kbin.AppendInt64(out, int64(b.Offset))
	out = kbin.AppendInt32(out, int32(len(b.Batch)-records.LengthEnd))
	return kbin.AppendInt32(out, records.NoEpoch)
}

func endOf(b kafkabatch.Stored) uint64 { return b.Offset + uint64(b.Count()) }

// encodePage puts events and stored batches together in the order of their offsets. The read has begun at offset.
//
// Kafka sends aborted records, and a list by which the client drops them. We leave them out, and clients take the holes for
// compaction. But a client moves only past what it gets. So if aborted records end the page, a marker stands for the last of them.
func encodePage(from topiclog.Page, kept []kafkabatch.Stored, offset uint64, limit int) *page {
	p := &page{next: offset, start: from.Start.Offset, highWaterMark: from.End.Offset}
	size := 0
	for _, b := range kept {
		size += len(b.Batch)
	}
	p.batches = buffers.Get(size)
	events := from.Events
	for _, b := range kept {
		before := 0
		for before < len(events) && events[before].Offset < b.Offset {
			before++
		}
		if !p.addEvents(events[:before], limit) || !p.addStored(b, limit) {
			return p
		}
		events = events[before:]
	}
	if p.addEvents(events, limit) && p.next < from.Next.Offset {
		p.batches = records.AppendMarker(p.batches, from.Next.Offset-1)
		p.next = from.Next.Offset
	}
	return p
}

// addEvents reports whether all events have fitted.
func (p *page) addEvents(events []topiclog.Event, limit int) bool {
	if len(events) == 0 {
		return true
	}
	encoded, count := records.EncodeEvents(events, limit-len(p.batches))
	if p.count > 0 && len(p.batches)+len(encoded) > limit {
		return false
	}
	if cap(p.batches) == 0 {
		p.batches = encoded
	} else {
		p.batches = append(p.batches, encoded...)
		buffers.Put(encoded)
	}
	p.count += count
	p.next = events[count-1].Offset + 1
	return count == len(events)
}

// addStored reports whether the batch has fitted.
func (p *page) addStored(b kafkabatch.Stored, limit int) bool {
	if p.count > 0 && len(p.batches)+len(b.Batch) > limit {
		return false
	}
	p.batches = append(appendHead(p.batches, b), b.Batch[headBytes:]...)
	p.note(b)
	return true
}

// note counts a stored batch that the page has taken.
func (p *page) note(b kafkabatch.Stored) {
	p.count += b.Count()
	p.codec = max(p.codec, b.Codec())
	p.next = endOf(b)
}
