package storagetest

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// checkDamage damages a batch at the start, in the middle and at the end of a log, which is open or closed.
func (s *suite) checkDamage(ctx context.Context) error {
	for i := range uint64(6) {
		r := s.newReplica(s.hosts[0], keyOf("damaged", 13, uint32(i)), 400+i)
		d := &damage{replica: r, event: fmt.Appendf(nil, "this is the event %d that will be damaged", r.rand.Uint64())}
		steps := [][]step{{r.open, d.add, r.fill}, {r.open, r.fill, d.add, r.fill}, {r.open, r.fill, d.add}}[i%3]
		if i < 3 {
			steps = append(steps, d.apply, d.read, d.pass, r.drop)
		} else {
			steps = append(steps, r.close, d.apply, d.open, r.drop)
		}
		if err := r.do(ctx, steps...); err != nil {
			return err
		}
	}
	return nil
}

// damage has the steps that concern a damaged batch.
type damage struct {
	*replica
	event []byte
	index int // of its batch
}

func (d *damage) add(ctx context.Context) error {
	end := d.end()
	leader := storage.Batch{Epoch: end.Epoch + 1, Offset: end.Offset, Time: d.clock}
	b := leader
	b.Events, d.index = [][]byte{d.event}, len(d.batches)+1
	if err := d.appendBatches(ctx, []storage.Batch{leader, b}); err != nil {
		return err
	}
	return d.sync(ctx)
}

func (d *damage) apply(context.Context) error {
	return d.called(d.suite.Damage(d.host, d.key, d.event), "damage to the event at offset %d", d.batches[d.index].Offset)
}

// read wants the right batches up to the damaged one, and then ErrDamaged, unless the storage still has an intact copy.
func (d *damage) read(ctx context.Context) error {
	got, err := d.readAll(ctx)
	if len(got.batches) > len(d.batches) || !sameBatches(got.batches, d.batches[:len(got.batches)]) {
		return errors.New("a damaged batch was returned by Read")
	}
	if err != nil && (!errors.Is(err, storage.ErrDamaged) || got.end().Offset != d.batches[d.index].Offset) {
		return fmt.Errorf("want ErrDamaged at the damaged event, but reading ends at %v with %w", got.end(), err)
	}
	return nil
}

// pass moves the start over the damage.
func (d *damage) pass(ctx context.Context) error {
	return sequence(ctx, func(ctx context.Context) error { return d.removeFirst(ctx, d.index+1) }, d.verify, d.append, d.sync, d.reopen)
}

// open wants a new id if any batch is gone.
func (d *damage) open(ctx context.Context) error {
	prefix := d.model
	prefix.synced = 0
	d.partly = func(got *model) bool { return slices.Contains(d.offered, got.id) && prefix.allows(got, 0) }
	err := d.replica.open(ctx)
	if errors.Is(err, storage.ErrDamaged) && d.log != nil {
		if err := d.checkBounds(ctx); err != nil {
			return err
		}
		return d.read(ctx)
	}
	if err != nil {
		return err
	}
	return sequence(ctx, d.append, d.sync, d.reopen)
}
