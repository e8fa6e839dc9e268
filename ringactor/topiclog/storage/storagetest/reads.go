package storagetest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

func (r *replica) checkBounds(context.Context) error {
	if start, end := r.log.Bounds(); start != r.start || end != r.end() || r.log.ID() != r.id {
		return fmt.Errorf("the log has id %d from %v to %v, want %v", r.log.ID(), start, end, &r.model)
	}
	return nil
}

func (r *replica) read(ctx context.Context, offset uint64, maxBytes int) ([]storage.Batch, error) {
	batches, err := r.log.Read(ctx, offset, maxBytes)
	if err != nil {
		return nil, r.called(err, "Read(%d, %d)", offset, maxBytes)
	}
	return batches, nil
}

// readAll returns what the log contains. After an error, it returns the batches before it.
func (r *replica) readAll(ctx context.Context) (*model, error) {
	start, end := r.log.Bounds()
	got := &model{id: r.log.ID(), start: start}
	for got.end() != end {
		from := got.end()
		batches, err := r.read(ctx, from.Offset, 1<<20)
		if err != nil {
			return got, err
		}
		for _, b := range batches {
			if storage.Compare(b.End(), got.end()) > 0 { // those without events may come twice
				got.batches = append(got.batches, b)
			}
		}
		if got.end() == from || storage.Compare(got.end(), end) > 0 {
			return got, fmt.Errorf("the log ends at %v, but Read(%d) returns %s", end, from.Offset, describe(batches))
		}
	}
	got.batches, got.synced = cloneBatches(got.batches), len(got.batches)
	return got, nil
}

// verify compares all of the log with the model.
func (r *replica) verify(ctx context.Context) error {
	if err := r.checkBounds(ctx); err != nil {
		return err
	}
	got, err := r.readAll(ctx)
	if err != nil {
		return err
	}
	for i := range r.batches {
		if i >= len(got.batches) || !sameBatches(got.batches[i:i+1], r.batches[i:i+1]) {
			return fmt.Errorf("the log goes on with %s, want %s", describe(got.batches[i:]), describe(r.batches[i:]))
		}
	}
	return errors.Join(r.checkRead(ctx, r.start.Offset, 0), r.checkRead(ctx, r.end().Offset, math.MaxInt32),
		r.checkEpochEnd(ctx, 0), r.checkEpochEnd(ctx, math.MaxUint64), r.probe(ctx))
}

// probe asks about random places.
func (r *replica) probe(ctx context.Context) error {
	for range 3 {
		offset := r.start.Offset + r.rand.Uint64N(r.end().Offset-r.start.Offset+1)
		epoch := r.endOf(r.rand.IntN(len(r.batches)+1)).Epoch + r.rand.Uint64N(3) - 1
		var before time.Time
		if r.rand.IntN(3) > 0 && len(r.batches) > 0 {
			before = time.UnixMilli(r.batches[r.rand.IntN(len(r.batches))].Time + r.rand.Int64N(2))
		}
		keepBytes := r.rand.Int64N(2) * r.rand.Int64N(int64(eventBytes(r.batches...))+2)
		if err := errors.Join(r.checkRead(ctx, offset, 1<<r.rand.IntN(14)), r.checkEpochEnd(ctx, epoch), r.checkExpired(ctx, before, keepBytes)); err != nil {
			return err
		}
	}
	return nil
}

func (r *replica) checkRead(ctx context.Context, offset uint64, maxBytes int) error {
	got, err := r.read(ctx, offset, maxBytes)
	if err != nil {
		return err
	}
	want := r.from(offset)
	least := 1 + slices.IndexFunc(want, hasEvents)
	if least == 0 {
		least = len(want)
	}
	switch {
	case len(got) < least || len(got) > len(want) || !sameBatches(got, want[:len(got)]):
		return fmt.Errorf("the result of Read(%d, %d) is %s, want at least the first %d of %s", offset, maxBytes, describe(got), least, describe(want))
	case eventBytes(got...) > max(maxBytes, eventBytes(want[:least]...)):
		return fmt.Errorf("the result of Read(%d, %d) has %d bytes in %d batches", offset, maxBytes, eventBytes(got...), len(got))
	case !sameBatches(r.kept, r.keptWant):
		return errors.New("the batches that an earlier Read has returned have changed")
	}
	r.kept, r.keptWant = got, want[:len(got)]
	return nil
}

func (r *replica) checkEpochEnd(ctx context.Context, epoch uint64) error {
	got, err := r.log.EpochEnd(ctx, epoch)
	if err != nil {
		return r.called(err, "EpochEnd(%d)", epoch)
	}
	if want := r.endOf(r.countUpTo(topic.Position{Epoch: epoch, Offset: math.MaxUint64})); got != want {
		return fmt.Errorf("the result of EpochEnd(%d) is %v, want %v", epoch, got, want)
	}
	return nil
}

// mostExpired returns the highest offset that Expired may return.
func (m *model) mostExpired(before time.Time, keepBytes int64) uint64 {
	first := 0
	if keepBytes > 0 {
		for first = len(m.batches); first > 0 && keepBytes > 0; first-- {
			b := m.batches[first-1]
			keepBytes -= int64(eventBytes(b) + 128 + 4*len(b.Events))
		}
	}
	for first < len(m.batches) && (!hasEvents(m.batches[first]) || !before.IsZero() && time.UnixMilli(m.batches[first].Time).Before(before)) {
		first++
	}
	return m.endOf(first).Offset
}

func (r *replica) checkExpired(ctx context.Context, before time.Time, keepBytes int64) error {
	expirer, ok := r.log.(storage.Expirer)
	if !ok {
		return nil
	}
	call := fmt.Sprintf("Expired(%d, %d)", before.UnixMilli(), keepBytes)
	offset, next, err := expirer.Expired(ctx, before, keepBytes)
	if err != nil {
		return r.called(err, "%s", call)
	}
	switch most := r.mostExpired(before, keepBytes); {
	case offset > most:
		return fmt.Errorf("%s = offset %d, want at most %d", call, offset, most)
	case next.IsZero() != (max(offset, r.start.Offset) == r.end().Offset):
		return fmt.Errorf("%s = offset %d and next %v, but next is zero exactly if no event is left, and the log ends at %v", call, offset, next, r.end())
	case next.IsZero():
		return nil
	case !before.IsZero() && next.Before(before):
		return fmt.Errorf("%s = next %d, which has passed already", call, next.UnixMilli())
	}
	later, _, err := expirer.Expired(ctx, next.Add(time.Millisecond), keepBytes)
	if err != nil {
		return r.called(err, "%s for its next", call)
	}
	if later <= offset {
		return fmt.Errorf("%s = offset %d and next %d, but after that time the offset is %d", call, offset, next.UnixMilli(), later)
	}
	return nil
}
