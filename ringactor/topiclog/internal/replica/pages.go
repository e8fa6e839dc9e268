package replica

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/segments"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// errMustGrow means that a reader should ask again for a larger page, so that its next batch needn't be cut.
var errMustGrow = errors.New("the next batch is larger than the page")

// pageOf returns a reader's next events, as far as they are consecutive, below high and within maxBytes, but
// at least one. Whole batches stay as they are. Only the first may have to be cut, and is then also returned unpacked.
// A page has at most storage.MaxEvents, except for one of Kafka's batches that its reader doesn't unpack.
func pageOf(batches []*logpb.Batch, q query, high uint64) (page []*logpb.Batch, cut *cutBatch, _ error) {
	from, maxBytes := q.from.Offset, q.maxBytes
	for _, b := range batches {
		if b.End().Offset <= from {
			continue
		}
		size := batchOverhead + b.WeightFor(q.keepsKafka)
		if len(page) > 0 && b.End().Offset-page[0].Offset > storage.MaxEvents { // a reader needs memory even for an empty event
			break
		}
		fits := size <= maxBytes || len(page) == 0 && (b.Count == 1 || maxBytes >= storage.MaxBytes && !q.mustCut(b))
		if b.Offset > from || b.End().Offset > high || !fits && len(page) > 0 {
			break
		}
		if !fits && q.canGrow {
			return nil, nil, errMustGrow
		}
		if b.Offset < from || !fits || b.HasManyEvents() && !q.keeps(b) {
			plain, err := b.Unpack()
			if err != nil {
				return nil, nil, err
			}
			cut = &cutBatch{plain, b.Compressed}
			b = cut.part(from, maxBytes).packFor(q)
		}
		page = append(page, b)
		from = b.End().Offset
		maxBytes -= batchOverhead + b.WeightFor(q.keepsKafka)
	}
	return page, cut, nil
}

// keeps reports whether the reader takes a batch as its producer has sent it, as Kafka's consumers do at any size.
func (q query) keeps(b *logpb.Batch) bool { return q.keepsKafka && b.IsKafka() }

// mustCut reports whether a batch is too large even for a full page.
func (q query) mustCut(b *logpb.Batch) bool { return !q.keeps(b) && b.IsLarge() }

// isHeavy reports whether unpacking a batch takes much memory and time.
func isHeavy(b *logpb.Batch) bool { return b.Weight() > logpb.MaxOrdinaryBody || b.HasManyEvents() }

// cutBatch is a batch that was unpacked to be cut, or a part of one.
type cutBatch struct {
	storage.Batch
	wasCompressed bool
}

// part returns at least one of the events, and at most storage.MaxEvents.
func (b cutBatch) part(from uint64, maxBytes int) cutBatch {
	events, count := b.Events[from-b.Offset:], 0
	events = events[:min(len(events), storage.MaxEvents)]
	for ; count < len(events) && (maxBytes >= len(events[count]) || count == 0); count++ {
		maxBytes -= max(len(events[count]), 1)
	}
	b.Offset, b.Events = from, events[:count]
	return b
}

// packFor compresses the events again if they have to cross a link.
func (b cutBatch) packFor(q query) *logpb.Batch {
	packed := logpb.Encode(b.Events, b.wasCompressed && q.isRemote)
	packed.Epoch = b.Epoch
	packed.Offset = b.Offset
	packed.Time = b.Time
	return packed
}

func sizeOf(page []*logpb.Batch) (bytes int) {
	for _, b := range page {
		bytes += len(b.Events)
	}
	return bytes
}

// errand is the part of a job that is for one reader.
type errand struct {
	query
	// high is the offset below which events may be read.
	high   uint64
	parted *topic.Position
	page   []*logpb.Batch
	// memory has the buffers that were read for this page, unless another page has a part of them too.
	memory buffers.Set
	// mustGrow stands for errMustGrow.
	mustGrow bool
	// peak is a result of SkipOlder.
	peak uint64
}

// errands is one job for several readers.
type errands struct {
	all  []errand
	done int
	// last has the batches that were read last, for the errand lastFor. The next reader may find its events there too.
	last    []*logpb.Batch
	lastFor *errand
	rests   *rests
	history uint64
}

func (es *errands) run(ctx context.Context, log packedLog) (err error) {
	for size := 0; es.done < len(es.all) && size < jobPageBytes; es.done++ {
		e := &es.all[es.done]
		switch {
		case e.seekMs != nil:
			e.from, err = log.FindTime(ctx, time.UnixMilli(*e.seekMs))
			size += jobPageBytes / 8
		case e.skip != nil:
			e.from.Offset, e.peak, err = log.SkipOlder(ctx, e.skip.From, e.skip.Ms)
			size += jobPageBytes
		case !e.isChecked:
			e.parted, err = findCursor(ctx, log, e.from)
		}
		if err == nil && !e.isSearch() && e.parted == nil && e.from.Offset < e.high && !e.hasCopy {
			e.page, err = es.read(ctx, log, e)
		}
		if errors.Is(err, errMustGrow) {
			e.mustGrow = true
			err = nil
			size += e.maxBytes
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
	if e.skipsRecords {
		outline, err := log.Outline(ctx, from)
		outline = slices.DeleteFunc(outline, func(b *logpb.Batch) bool { return b.End().Offset > e.high })
		if err != nil || len(outline) > 0 {
			return outline, err
		}
	}
	if part := es.rests.take(es.history, from, e.maxBytes); len(part.Events) > 0 && part.End().Offset <= e.high {
		return []*logpb.Batch{part.packFor(e.query)}, nil
	}
	page, err := es.pageFromLast(e)
	if len(page) > 0 {
		es.lastFor.memory = nil
	}
	if len(page) == 0 && err == nil {
		es.lastFor = e
		if es.last, err = readBatches(ctx, log, e); err == nil {
			page, err = es.pageFromLast(e)
		}
	}
	if len(page) == 0 {
		return nil, cmp.Or(err, noEventAt(from))
	}
	return page, nil
}

// pageFromLast makes a page of the batches that were read last, and keeps the rest of one that it cuts.
func (es *errands) pageFromLast(e *errand) ([]*logpb.Batch, error) {
	if slices.ContainsFunc(es.last, isHeavy) {
		es.rests.unpacking.Lock()
		defer es.rests.unpacking.Unlock()
	}
	page, cut, err := pageOf(es.last, e.query, e.high)
	if cut != nil && page[0].End() != cut.End() {
		es.rests.put(es.history, *cut, page[0].End().Offset)
	}
	return page, err
}

// readBatches returns about enough for a page. A log counts bytes without compression, so a page of Kafka's batches takes several reads.
func readBatches(ctx context.Context, log packedLog, e *errand) (all []*logpb.Batch, _ error) {
	const maxReads = 16
	from, room := e.from.Offset, e.maxBytes
	for range maxReads {
		batches, err := log.ReadPacked(ctx, from, e.maxBytes, &e.memory)
		switch {
		case len(all) > 0 && errors.Is(err, storage.ErrDamaged): // the next page reports it
			return all, nil
		case err != nil || !e.keepsKafka:
			return batches, err
		}
		size := 0
		for _, b := range batches {
			size += batchOverhead + b.WeightFor(true)
			from = b.End().Offset
		}
		all = append(all, batches...)
		room -= size
		if size == 0 || room < size || from >= min(e.high, e.from.Offset+storage.MaxEvents) {
			break
		}
	}
	return all, nil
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
