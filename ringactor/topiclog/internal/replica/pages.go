package replica

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/segments"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// pageOf returns the events from an offset on, as far as they are consecutive, below high and within maxBytes, but
// at least one. Whole batches stay as they are. Only the first may have to be cut, and is then also returned unpacked.
func pageOf(batches []*logpb.Batch, from, high uint64, maxBytes int) (page []*logpb.Batch, cut *storage.Batch, _ error) {
	for _, b := range batches {
		if b.End().Offset <= from {
			continue
		}
		size := batchOverhead + b.Weight()
		if len(page) > 0 && b.End().Offset-page[0].Offset > storage.MaxEvents { // a reader needs memory even for an empty event
			break
		}
		fits := size <= maxBytes || len(page) == 0 && (b.Count == 1 || maxBytes >= storage.MaxBytes)
		if b.Offset > from || b.End().Offset > high || !fits && len(page) > 0 {
			break
		}
		if b.Offset < from || !fits {
			plain, err := b.Unpack()
			if err != nil {
				return nil, nil, err
			}
			cut, b = &plain, partOf(&plain, from, maxBytes)
		}
		page, from, maxBytes = append(page, b), b.End().Offset, maxBytes-batchOverhead-b.Weight()
	}
	return page, cut, nil
}

// partOf returns at least one of a batch's events.
func partOf(b *storage.Batch, from uint64, maxBytes int) *logpb.Batch {
	rest, count := b.Events[from-b.Offset:], 0
	for ; count < len(rest) && (maxBytes >= len(rest[count]) || count == 0); count++ {
		maxBytes -= max(len(rest[count]), 1)
	}
	return logpb.Pack(&storage.Batch{Epoch: b.Epoch, Offset: from, Time: b.Time, Events: rest[:count]})
}

func sizeOf(page []*logpb.Batch) (bytes int) {
	for _, b := range page {
		bytes += len(b.Events)
	}
	return bytes
}

// cutBatches keeps a few batches of which readers have got only a part, so that a reader with small pages doesn't make
// the node read and unpack a large batch for each of them. All replicas of a node share it.
type cutBatches struct {
	mu      sync.Mutex
	entries [16]cutBatch
	next    int
}

type cutBatch struct {
	// history is new whenever a replica's log may be truncated.
	history uint64
	batch   *storage.Batch
}

func (c *cutBatches) put(history uint64, b *storage.Batch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries[c.next], c.next = cutBatch{history, b}, (c.next+1)%len(c.entries)
}

// part returns nil unless a batch with the event at an offset is kept.
func (c *cutBatches) part(history, from uint64, maxBytes int) *logpb.Batch {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, e := range c.entries {
		if e.batch != nil && e.history == history && e.batch.Offset < from && from < e.batch.End().Offset {
			part := partOf(e.batch, from, maxBytes)
			if part.End() == e.batch.End() {
				c.entries[i] = cutBatch{}
			}
			return part
		}
	}
	return nil
}

// errand is the part of a job that is for one reader.
type errand struct {
	query
	// high is the offset below which events may be read.
	high   uint64
	parted *topic.Position
	page   []*logpb.Batch
}

// errands is one job for several readers.
type errands struct {
	all  []errand
	done int
	// last has the batches that were read last, in which the next reader may find its events too.
	last    []*logpb.Batch
	cut     *cutBatches
	history uint64
}

func (es *errands) run(ctx context.Context, log packedLog) (err error) {
	for size := 0; es.done < len(es.all) && size < jobPageBytes; es.done++ {
		e := &es.all[es.done]
		switch {
		case e.seekMs != nil:
			e.from, err = log.FindTime(ctx, time.UnixMilli(*e.seekMs))
			size += jobPageBytes / 8
		case !e.isChecked:
			e.parted, err = findCursor(ctx, log, e.from)
		}
		if err == nil && e.seekMs == nil && e.parted == nil && e.from.Offset < e.high && !e.hasCopy {
			e.page, err = es.read(ctx, log, e)
		}
		if err != nil {
			return err
		}
		size += sizeOf(e.page)
	}
	return nil
}

func (es *errands) read(ctx context.Context, log packedLog, e *errand) ([]*logpb.Batch, error) {
	from := e.from.Offset
	if part := es.cut.part(es.history, from, e.maxBytes); part != nil && part.End().Offset <= e.high {
		return []*logpb.Batch{part}, nil
	}
	page, cut, err := pageOf(es.last, from, e.high, e.maxBytes)
	if len(page) == 0 && err == nil {
		if es.last, err = log.ReadPacked(ctx, from, e.maxBytes); err == nil {
			page, cut, err = pageOf(es.last, from, e.high, e.maxBytes)
		}
	}
	if len(page) == 0 {
		return nil, cmp.Or(err, noEventAt(from))
	}
	if cut != nil && page[0].End() != cut.End() {
		es.cut.put(es.history, cut)
	}
	return page, nil
}

// findCursor returns nil if the log contains a position. Otherwise a loss was accepted, and it returns the latest
// position at which the log can have parted from the one that the cursor was made in.
func findCursor(ctx context.Context, log packedLog, at topic.Position) (*topic.Position, error) {
	own, contains, err := epochEnd(ctx, log, at)
	if gap := segments.GapOf(err); gap != nil && gap.To.Position().Offset == at.Offset {
		return nil, nil // the gap hides where the cursor's epoch ends, but no event that the reader needs
	}
	if err != nil || contains {
		return nil, err
	}
	own.Offset = min(own.Offset, at.Offset)
	return &own, nil
}
