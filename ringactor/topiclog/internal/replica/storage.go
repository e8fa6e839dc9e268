package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/segments"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/writertable"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// packedLog is what a replica needs of any log. Package segments has these methods, and describes them. ownLog adds
// them to an app's own storage.
type packedLog interface {
	storage.Log
	storage.Expirer
	UseJournal(owner segments.JournalOwner)
	Settle(ctx context.Context, safe uint64) (segments.Status, error)
	AppendPacked(ctx context.Context, batches []*logpb.Batch) error
	ReadPacked(ctx context.Context, offset uint64, maxBytes int, memory *buffers.Set) ([]*logpb.Batch, error)
	Outline(ctx context.Context, offset uint64) ([]*logpb.Batch, error)
	ReadAfter(ctx context.Context, from topic.Position, maxBytes int) ([]*logpb.Batch, error)
	FindTime(ctx context.Context, t time.Time) (topic.Position, error)
	SkipOlder(ctx context.Context, from uint64, ms int64) (next, peak uint64, err error)
	StartFor(ctx context.Context, offset uint64) (topic.Position, error)
	RaiseFloor(ctx context.Context, offset uint64) error
	Stamps(ctx context.Context) (*logpb.Stamps, error)
	Handover(ctx context.Context) (*logpb.Stamps, error)
	KeepWriters(limit writertable.Count)
	ResetWith(ctx context.Context, start topic.Position, stamps *logpb.Stamps) error
	Scrub(ctx context.Context, from int64, bytes int) (next int64, err error)
	Prove(ctx context.Context) error
}

// appendAndSync leaves out the batches that an earlier attempt has stored before the disk was full.
func (r *replica) appendAndSync(ctx context.Context, log packedLog, batches []*logpb.Batch) error {
	for _, end := log.Bounds(); len(batches) > 0 && storage.Compare(batches[0].End(), end) <= 0; {
		batches = batches[1:]
	}
	if len(batches) == 0 {
		return nil
	}
	// The write is timed too, because it may wait for the disk as well. An own storage may not use this node's disk at all.
	if r.disk.isFiles {
		began := r.env.Boot()
		r.node.disks.BeginSync(roomFor(batches...), began)
		defer func() { r.node.disks.EndSync(began, r.env.Boot()) }()
	}
	r.transactions.onAppend(batches)
	err := log.AppendPacked(ctx, batches)
	if err != nil && !errors.Is(err, segments.ErrFull) {
		return err
	}
	return cmp.Or(log.Sync(ctx), err)
}

// roomFor returns what batches take on a disk. The beginning of an epoch doesn't count, because it is always written.
func roomFor(batches ...*logpb.Batch) (bytes int) {
	for _, b := range batches {
		if b.Count > 0 {
			bytes += segments.FrameSize(b)
		}
	}
	return bytes
}

// epochEnd is EpochEnd for a caller who wants to know whether the log contains a position. A gap that comes after
// that position doesn't matter then.
func epochEnd(ctx context.Context, log packedLog, at topic.Position) (own topic.Position, contains bool, _ error) {
	own, err := log.EpochEnd(ctx, at.Epoch)
	if gap := segments.GapOf(err); gap != nil {
		own = gap.From.Position()
	} else if err != nil {
		return own, false, err
	}
	if own.Epoch == at.Epoch && own.Offset >= at.Offset {
		return own, true, nil
	}
	return own, false, err
}

// maxUnpacked limits the events that an own storage gets in one call, however well they were compressed.
const maxUnpacked = 4 << 20

var errNoExpirer = errors.New("its storage doesn't implement storage.Expirer")

// ownLog is a log of an app's own storage. It gets plain events, and remembers nothing but its batches.
type ownLog struct {
	storage.Log
	// scrubEnd is where the log ended when the present pass of Scrub began.
	scrubEnd *uint64
}

// damageAt is an own storage's damage, with the offset at which it was met.
type damageAt struct {
	error
	offset uint64
}

func (d damageAt) Unwrap() error { return d.error }

func (l ownLog) Read(ctx context.Context, offset uint64, maxBytes int) ([]storage.Batch, error) {
	batches, err := l.Log.Read(ctx, offset, maxBytes)
	if errors.Is(err, storage.ErrDamaged) {
		err = damageAt{err, offset}
	}
	return batches, err
}

func (ownLog) SkipOlder(_ context.Context, from uint64, _ int64) (next, peak uint64, _ error) {
	return from, 0, nil
}

func (ownLog) Outline(context.Context, uint64) ([]*logpb.Batch, error) { return nil, nil }

func (ownLog) RaiseFloor(context.Context, uint64) error { return nil }

func (ownLog) UseJournal(segments.JournalOwner) {}

func (ownLog) Stamps(context.Context) (*logpb.Stamps, error) { return nil, nil }

func (ownLog) Handover(context.Context) (*logpb.Stamps, error) { return nil, nil }

func (ownLog) KeepWriters(writertable.Count) {}

func (l ownLog) Prove(ctx context.Context) error { return l.Sync(ctx) }

func (ownLog) Settle(_ context.Context, safe uint64) (segments.Status, error) {
	return segments.Status{Bytes: -1, Safe: safe}, nil
}

func (l ownLog) ResetWith(ctx context.Context, start topic.Position, _ *logpb.Stamps) error {
	return l.Reset(ctx, start)
}

func (l ownLog) Expired(ctx context.Context, before time.Time, keepBytes int64) (uint64, time.Time, error) {
	if expirer, ok := l.Log.(storage.Expirer); ok {
		return expirer.Expired(ctx, before, keepBytes)
	}
	return 0, time.Time{}, errNoExpirer
}

func (l ownLog) AppendPacked(ctx context.Context, packed []*logpb.Batch) error {
	for len(packed) > 0 {
		var batches []storage.Batch
		for size := 0; len(packed) > 0 && size < maxUnpacked; packed = packed[1:] {
			if packed[0].IsLarge() {
				return fmt.Errorf("the leader's log has a batch of more than 1 MiB or 65,536 events, "+
					"which this storage can't copy: trim the log up to offset %d", packed[0].End().Offset)
			}
			b, err := packed[0].Unpack()
			if err != nil {
				return err
			}
			if packed[0].Skip > 0 {
				return fmt.Errorf("the leader's log has a gap before offset %d, which this storage can't copy: trim the log up to there", b.Offset)
			}
			batches, size = append(batches, b), size+packed[0].Weight()+eventOverhead*len(b.Events)
		}
		if err := l.Append(ctx, batches); err != nil {
			return err
		}
	}
	return nil
}

func (l ownLog) ReadPacked(
	ctx context.Context, offset uint64, maxBytes int, _ *buffers.Set,
) (packed []*logpb.Batch, _ error) {
	batches, err := l.Read(ctx, offset, maxBytes)
	for i, size := 0, 0; i < len(batches) && size <= maxBytes && err == nil; i++ { // a storage may return far more
		if i > 0 && batches[i].Offset != batches[i-1].End().Offset {
			return nil, fmt.Errorf("the storage has returned a batch at offset %d, want %d", batches[i].Offset, batches[i-1].End().Offset)
		}
		packed = append(packed, logpb.Pack(&batches[i]))
		size += packed[i].Weight()
	}
	return packed, err
}

func (l ownLog) ReadAfter(ctx context.Context, from topic.Position, maxBytes int) ([]*logpb.Batch, error) {
	batches, err := l.ReadPacked(ctx, from.Offset, maxBytes, nil)
	return slices.DeleteFunc(batches, func(b *logpb.Batch) bool { return storage.Compare(b.End(), from) <= 0 }), err
}

// batchAt returns the batch with the event at an offset.
func (l ownLog) batchAt(ctx context.Context, offset uint64) (*storage.Batch, error) {
	batches, err := l.Read(ctx, offset, 1)
	if i := slices.IndexFunc(batches, func(b storage.Batch) bool { return b.Offset <= offset && offset < b.End().Offset }); i >= 0 && err == nil {
		return &batches[i], nil
	}
	return nil, cmp.Or(err, noEventAt(offset))
}

func noEventAt(offset uint64) error {
	return fmt.Errorf("the storage has not returned the event at offset %d", offset)
}

// FindTime bisects the log. If its times have fallen, the result is one of the places at which they pass t.
func (l ownLog) FindTime(ctx context.Context, t time.Time) (topic.Position, error) {
	low, end := l.Bounds()
	for high := end.Offset; low.Offset < high; {
		b, err := l.batchAt(ctx, low.Offset+(high-low.Offset)/2)
		switch {
		case err != nil:
			return low, err
		case b.Time < t.UnixMilli():
			low = b.End()
		default:
			high = b.Offset
		}
	}
	return low, nil
}

// StartFor reads only what stays, so that damage can be removed.
func (l ownLog) StartFor(ctx context.Context, offset uint64) (topic.Position, error) {
	start, cut := l.Bounds()
	if offset <= start.Offset {
		return start, nil
	}
	if offset < cut.Offset {
		kept, err := l.batchAt(ctx, offset)
		if err != nil {
			return start, err
		}
		cut = topic.Position{Epoch: kept.Epoch, Offset: kept.Offset}
	}
	for cut.Offset > start.Offset {
		earlier, err := l.EpochEnd(ctx, cut.Epoch-1)
		if err != nil || earlier.Offset < cut.Offset || earlier.Epoch >= cut.Epoch {
			return cut, err
		}
		cut = earlier
	}
	return start, nil
}

// Scrub counts in offsets, and ends with the first damage.
func (l ownLog) Scrub(ctx context.Context, from int64, bytes int) (int64, error) {
	start, end := l.Bounds()
	if from == 0 {
		*l.scrubEnd = end.Offset
	}
	end.Offset = min(end.Offset, *l.scrubEnd)
	offset := max(uint64(from), start.Offset)
	if offset >= end.Offset {
		return 0, nil
	}
	batches, err := l.Read(ctx, offset, bytes)
	if err != nil || len(batches) == 0 || batches[len(batches)-1].End().Offset <= offset {
		return 0, cmp.Or(err, noEventAt(offset))
	}
	if next := batches[len(batches)-1].End().Offset; next < end.Offset {
		return int64(next), nil
	}
	return 0, nil
}
