package segments

import (
	"context"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/writertable"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// This file has the methods of a log that only pass a call on to one of its parts.

// Read implements [storage.Log].
func (l *log) Read(ctx context.Context, offset uint64, maxBytes int) ([]storage.Batch, error) {
	var packed []*logpb.Batch
	err := l.use(func() (err error) {
		l.frames.forgetDamage() // a storage that wraps these files has no other way to try again
		packed, err = l.gaps.readUntil(ctx, offset, maxBytes, nil, hasEvents, func(g *logpb.Gap) bool {
			from, to := g.Offsets()
			return to > offset || from == offset
		})
		return err
	})
	batches := make([]storage.Batch, len(packed))
	for i := 0; i < len(packed) && err == nil; i++ {
		batches[i], err = packed[i].Unpack()
	}
	return batches, err
}

// ReadPacked implements [Log].
func (l *log) ReadPacked(
	ctx context.Context, offset uint64, maxBytes int, memory *buffers.Set,
) (batches []*logpb.Batch, _ error) {
	matters := func(g *logpb.Gap) bool { return g.GetTo().Position().Offset > offset }
	err := l.use(func() (err error) {
		batches, err = l.gaps.readUntil(ctx, offset, maxBytes, memory, hasEvents, matters)
		return err
	})
	return batches, err
}

// Outline implements [Log].
func (l *log) Outline(ctx context.Context, offset uint64) (batches []*logpb.Batch, _ error) {
	err := l.use(func() (err error) {
		batches, err = l.frames.outline(ctx, offset, l.options.outlineBytes)
		return err
	})
	return batches, err
}

// ReadAfter implements [Log].
func (l *log) ReadAfter(ctx context.Context, from topic.Position, maxBytes int) (batches []*logpb.Batch, _ error) {
	isWanted := func(b *logpb.Batch) bool { return storage.Compare(b.End(), from) > 0 }
	matters := func(g *logpb.Gap) bool { return storage.Compare(g.To.Position(), from) > 0 }
	err := l.use(func() (err error) {
		batches, err = l.gaps.readUntil(ctx, from.Offset, maxBytes, nil, isWanted, matters)
		return err
	})
	return slices.DeleteFunc(batches, func(b *logpb.Batch) bool { return !isWanted(b) }), err
}

// EpochEnd implements [storage.Log].
func (l *log) EpochEnd(ctx context.Context, epoch uint64) (end topic.Position, _ error) {
	err := l.use(func() (err error) {
		end, err = l.gaps.epochEnd(ctx, epoch)
		return err
	})
	return end, err
}

// Expired implements [storage.Expirer]. It is exact to the batch, and counts the bytes of whole frames.
func (l *log) Expired(ctx context.Context, before time.Time, keepBytes int64) (offset uint64, next time.Time, _ error) {
	err := l.use(func() (err error) {
		offset, next, err = l.frames.expired(ctx, before, keepBytes)
		return err
	})
	return offset, next, err
}

// FindTime implements [Log].
func (l *log) FindTime(ctx context.Context, t time.Time) (at topic.Position, _ error) {
	err := l.use(func() error {
		b, err := l.frames.searchTime(ctx, l.head.readableStart(), t)
		at = b.before.end
		return err
	})
	return at, err
}

// SkipOlder implements [Log].
func (l *log) SkipOlder(ctx context.Context, from uint64, ms int64) (next, peak uint64, _ error) {
	next = from
	err := l.change(ctx, func() (err error) {
		next, peak, err = l.times.skipOlder(ctx, from, ms)
		return err
	})
	return next, peak, err
}

// BytesFrom implements [Log].
func (l *log) BytesFrom(ctx context.Context, offset uint64) (bytes int64, _ error) {
	err := l.use(func() error {
		if offset >= l.frames.tail.end.Offset {
			return nil
		}
		pos, err := l.frames.locate(ctx, max(offset, l.head.readableStart().end.Offset))
		bytes = l.frames.tail.pos - pos
		return err
	})
	return bytes, err
}

// StartFor implements [Log].
func (l *log) StartFor(ctx context.Context, offset uint64) (start topic.Position, _ error) {
	err := l.use(func() (err error) {
		start, err = l.frames.startFor(ctx, offset)
		return err
	})
	return start, err
}

// TruncateStart implements [storage.Log].
func (l *log) TruncateStart(ctx context.Context, start topic.Position) error {
	return l.change(ctx, func() error { return l.truncator.truncateStart(ctx, start) })
}

// RaiseFloor implements [Log].
func (l *log) RaiseFloor(ctx context.Context, offset uint64) error {
	return l.change(ctx, func() error { return l.truncator.raiseFloor(ctx, offset) })
}

// RemoveLingering implements [Log].
func (l *log) RemoveLingering(ctx context.Context) error {
	return l.change(ctx, func() error { return l.truncator.removeLingering(ctx) })
}

// TruncateEnd implements [storage.Log].
func (l *log) TruncateEnd(ctx context.Context, end topic.Position) error {
	return l.change(ctx, func() error { return l.truncator.truncateEnd(ctx, end) })
}

// GiveUpEnd implements [Log].
func (l *log) GiveUpEnd(ctx context.Context, gap *logpb.Gap, newID topic.ID) error {
	return l.change(ctx, func() error { return l.truncator.giveUpEnd(ctx, cursorOf(gap.From), newID) })
}

// Reset implements [storage.Log].
func (l *log) Reset(ctx context.Context, start topic.Position) error {
	return l.ResetWith(ctx, start, nil)
}

// ResetWith implements [Log].
func (l *log) ResetWith(ctx context.Context, start topic.Position, stamps *logpb.Stamps) error {
	return l.change(ctx, func() error { return l.truncator.restart(ctx, start, stamps) })
}

// Stamps implements [Log].
func (l *log) Stamps(ctx context.Context) (stamps *logpb.Stamps, _ error) {
	err := l.change(ctx, func() error {
		if err := l.truncator.removeLingering(ctx); err != nil { // that adds their stamps to the memo
			return err
		}
		memo, err := l.head.readMemo(ctx)
		stamps = memo.Stamps
		return err
	})
	return stamps, err
}

// Handover implements [Log].
func (l *log) Handover(ctx context.Context) (*logpb.Stamps, error) {
	stamps, err := l.Stamps(ctx)
	if err != nil {
		return nil, err
	}
	table, err := l.ExportWriters(ctx, l.head.start.end)
	if table == nil {
		return stamps, err
	}
	if stamps == nil {
		stamps = &logpb.Stamps{Since: logpb.MarkOf(l.head.start.end)}
	}
	stamps.Writers = table
	return stamps, nil
}

// KeepWriters implements [Log].
func (l *log) KeepWriters(limit writertable.Count) { l.writers.setLimit(limit) }

// LoadWriters implements [Log].
func (l *log) LoadWriters(ctx context.Context) error {
	return l.use(func() error { return l.writers.load(ctx) })
}

// ExportWriters implements [Log].
func (l *log) ExportWriters(ctx context.Context, end topic.Position) (table []byte, _ error) {
	err := l.use(func() (err error) {
		table, err = l.writers.export(ctx, end)
		return err
	})
	return table, err
}

// ImportWriters implements [Log].
func (l *log) ImportWriters(ctx context.Context, table []byte) (fits bool, _ error) {
	err := l.use(func() (err error) {
		fits, err = l.writers.adopt(ctx, table)
		return err
	})
	return fits, err
}

// GiveUpWriters implements [Log].
func (l *log) GiveUpWriters() { l.writers.giveUpRepair() }

// SaveUndecided implements [Log].
func (l *log) SaveUndecided(ctx context.Context, table []byte) error {
	return l.use(func() error {
		l.undecided.save(ctx, table)
		return nil
	})
}

// LoadUndecided implements [Log].
func (l *log) LoadUndecided(ctx context.Context) (table []byte, end uint64) {
	_ = l.use(func() error { // a closed log has no table
		table, end = l.undecided.load(ctx)
		return nil
	})
	return table, end
}

// Scrub implements [Log].
func (l *log) Scrub(ctx context.Context, from int64, bytes int) (next int64, _ error) {
	err := l.change(ctx, func() (err error) {
		next, err = l.scrubber.step(ctx, from, bytes)
		return err
	})
	return next, err
}

// Prove implements [Log].
func (l *log) Prove(ctx context.Context) error {
	return l.change(ctx, func() error {
		if err := l.files.Sync(ctx, l.segments.active().name); err != nil {
			return err
		}
		return l.head.save(ctx)
	})
}

// Question implements [Log].
func (l *log) Question(ctx context.Context, gap *logpb.Gap) (question *logpb.Mend, _ error) {
	err := l.use(func() (err error) {
		question, err = l.mender.question(ctx, gap)
		return err
	})
	return question, err
}

// Narrow implements [Log].
func (l *log) Narrow(question *logpb.Mend) []*logpb.Mend { return l.mender.narrow(question) }

// Patch implements [Log].
func (l *log) Patch(ctx context.Context, question *logpb.Mend, maxBytes int) (*logpb.Patch, error) {
	patch := &logpb.Patch{}
	return patch, l.use(func() error { return l.patcher.answer(ctx, question, maxBytes, patch) })
}

// Fill implements [Log].
func (l *log) Fill(ctx context.Context, gap *logpb.Gap, patch *logpb.Patch) (filled bool, _ error) {
	err := l.change(ctx, func() (err error) {
		filled, err = l.mender.fill(ctx, gap, patch)
		return err
	})
	return filled, err
}

// Accept implements [Log].
func (l *log) Accept(gaps ...*logpb.Gap) { l.gaps.accept(gaps...) }
