package storagetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// replica makes calls to one log, and keeps its model up to date.
type replica struct {
	suite   *suite
	host    topic.Host
	key     topic.Key
	rand    *rand.Rand
	crashes bool // whether random steps include them
	clock   int64

	log storage.Log
	model
	// partly reports whether a log is what an unfinished call may leave, apart from the model itself.
	partly func(got *model) bool
	// offered has the ids that calls of Open have been given since the last that succeeded.
	offered []topic.ID
	// kept is the result of an earlier Read, which must stay equal to keptWant.
	kept, keptWant []storage.Batch
	trail          []string
}

type step func(context.Context) error

// failedCall is an error that the storage has returned, in contrast to a wrong result.
type failedCall struct{ error }

func (f *failedCall) Unwrap() error { return f.error }

// called notes a call, and wraps its error.
func (r *replica) called(err error, format string, args ...any) error {
	r.trail = append(r.trail, fmt.Sprintf(format, args...))
	if err != nil {
		return &failedCall{fmt.Errorf("%s: %w", r.trail[len(r.trail)-1], err)}
	}
	return nil
}

// do runs steps until one fails.
func (r *replica) do(ctx context.Context, steps ...step) error {
	if err := sequence(ctx, steps...); err != nil {
		return fmt.Errorf("%.60v on node %d: %w\nthe last calls were:\n\t%s", r.key, r.host.Node, err, strings.Join(r.trail[max(0, len(r.trail)-12):], "\n\t"))
	}
	return nil
}

func sequence(ctx context.Context, steps ...step) error {
	for _, s := range steps {
		if err := errors.Join(ctx.Err(), s(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// steps returns a number of random steps.
func (r *replica) steps(count int) step {
	choices := []step{r.fill, r.truncateEnd, r.truncateEnd, r.truncateStart, r.truncateStart, r.reopen, r.verify}
	for range 6 {
		choices = append(choices, r.append, r.append, r.sync, r.probe)
	}
	rare := []step{r.reset, r.keepLast, func(ctx context.Context) error { return sequence(ctx, r.drop, r.open) }}
	if r.crashes {
		choices = append(choices, r.crash, r.crash, r.crash)
	}
	return func(ctx context.Context) error {
		for range count {
			from := choices
			if r.rand.IntN(25) == 0 {
				from = rare
			}
			if err := sequence(ctx, from[r.rand.IntN(len(from))], r.checkBounds); err != nil {
				return err
			}
		}
		return nil
	}
}

// open checks what the log contains, and takes that as the model.
func (r *replica) open(ctx context.Context) error {
	newID := topic.ID(r.rand.Uint64() | 1)
	r.offered = append(r.offered, newID)
	log, err := r.suite.Storage.Open(ctx, r.host, r.key, newID)
	if err := r.called(err, "Open(newID %d)", newID); err != nil {
		return err
	}
	r.log = log
	got, err := r.readAll(ctx)
	if err != nil {
		return err
	}
	isNew := slices.Contains(r.offered, got.id) && len(got.batches) == 0 && got.start == topic.Position{}
	switch {
	case r.id == 0 && isNew, r.id != 0 && got.id == r.id && r.allows(got, 0), r.partly != nil && r.partly(got):
	case r.id == 0:
		return fmt.Errorf("a new log has %v, want id %d and nothing else", got, newID)
	default:
		return fmt.Errorf("the log has %v, want %v, of which the first %d are synced", got, &r.model, r.synced)
	}
	r.model, r.partly, r.offered = *got, nil, nil
	return nil
}

func (r *replica) close(context.Context) error {
	if r.log == nil {
		return nil
	}
	log := r.log
	r.log = nil
	return r.called(log.Close(), "Close()")
}

func (r *replica) reopen(ctx context.Context) error { return sequence(ctx, r.close, r.open, r.verify) }

func (r *replica) crashOnly() {
	r.log, r.suite.Storage, r.trail = nil, r.suite.Crash(), append(r.trail, "a crash")
}

// crash lists the logs before it opens one, as a node does.
func (r *replica) crash(ctx context.Context) error {
	r.crashOnly()
	keys, err := r.suite.Storage.List(ctx, r.host)
	if err := r.called(err, "List()"); err != nil {
		return err
	}
	if r.id != 0 && r.partly == nil && !slices.Contains(keys, r.key) {
		return errors.New("the log isn't listed")
	}
	return sequence(ctx, r.open, r.verify)
}

func (r *replica) drop(ctx context.Context) error {
	if err := r.close(ctx); err != nil {
		return err
	}
	rest := r.model
	rest.synced = 0
	r.partly = func(got *model) bool {
		return slices.Contains(r.offered, got.id) && (len(got.batches) == 0 || rest.allows(got, len(rest.batches)))
	}
	if err := r.called(r.suite.Storage.Drop(ctx, r.host, r.key), "Drop()"); err != nil {
		return err
	}
	r.model, r.partly = model{}, nil
	return nil
}

func (r *replica) event(size int) []byte {
	event := make([]byte, size)
	if r.rand.IntN(8) > 0 { // zeros look like a torn end
		for i := range event {
			event[i] = byte(r.rand.Uint32())
		}
	}
	return event
}

// newBatches returns some that can follow the log's end.
func (r *replica) newBatches(count int) (batches []storage.Batch) {
	for end := r.end(); len(batches) < count; end = batches[len(batches)-1].End() {
		if r.clock += r.rand.Int64N(3) * 500; r.rand.IntN(15) == 0 {
			r.clock -= r.rand.Int64N(10_000)
		}
		b := storage.Batch{Epoch: end.Epoch, Offset: end.Offset, Time: r.clock}
		if end.Epoch == 0 || r.rand.IntN(6) == 0 {
			b.Epoch += 1 + r.rand.Uint64N(2)<<r.rand.IntN(40)
		} else {
			b.Writer, b.Sequence = r.rand.Uint64(), r.rand.Uint64()
			for range 1 + r.rand.IntN(4) {
				b.Events = append(b.Events, r.event(r.rand.IntN(1<<r.rand.IntN(11))))
			}
		}
		batches = append(batches, b)
	}
	return batches
}

func (r *replica) append(ctx context.Context) error {
	return r.appendBatches(ctx, r.newBatches(1+r.rand.IntN(4)))
}

// fill adds several kilobytes.
func (r *replica) fill(ctx context.Context) error {
	if err := r.appendBatches(ctx, r.newBatches(40)); err != nil {
		return err
	}
	return r.sync(ctx)
}

func (r *replica) appendBatches(ctx context.Context, batches []storage.Batch) error {
	r.batches = slices.Concat(r.batches, batches)
	passed := cloneBatches(batches)
	if err := r.called(r.log.Append(ctx, passed), "Append(%d batches up to %v)", len(batches), r.end()); err != nil {
		return err
	}
	if !sameBatches(passed, batches) {
		return errors.New("the batches were changed by Append")
	}
	return nil
}

func (r *replica) sync(ctx context.Context) error {
	err := r.called(r.log.Sync(ctx), "Sync()")
	if err == nil {
		r.synced = len(r.batches)
	}
	return err
}

// truncateEnd cuts at the end of a batch, within one, or in an epoch that the log lacks.
func (r *replica) truncateEnd(ctx context.Context) error {
	end := r.endOf(len(r.batches) - r.rand.IntN(1+len(r.batches)>>r.rand.IntN(3)))
	switch r.rand.IntN(4) {
	case 0:
		end.Offset += r.rand.Uint64N(4)
	case 1:
		end = topic.Position{Epoch: end.Epoch + 1, Offset: end.Offset - min(end.Offset, r.rand.Uint64N(3))}
	}
	kept := r.countUpTo(end)
	r.synced = min(r.synced, kept)
	if err := r.called(r.log.TruncateEnd(ctx, end), "TruncateEnd(%v)", end); err != nil {
		return err
	}
	r.batches = r.batches[:kept]
	return nil
}

func (r *replica) truncateStart(ctx context.Context) error {
	return r.removeFirst(ctx, min(r.synced, 1+r.rand.IntN(r.synced+1)))
}

// keepLast removes all synced batches but one.
func (r *replica) keepLast(ctx context.Context) error { return r.removeFirst(ctx, max(0, r.synced-1)) }

func (r *replica) removeFirst(ctx context.Context, count int) error {
	if count == 0 {
		return nil
	}
	start := r.endOf(count)
	r.partly = func(got *model) bool { return got.id == r.id && r.allows(got, count) }
	if err := r.called(r.log.TruncateStart(ctx, start), "TruncateStart(%v)", start); err != nil {
		return err
	}
	r.start, r.batches, r.synced, r.partly = start, r.batches[count:], r.synced-count, nil
	return nil
}

// reset moves the log forwards or backwards.
func (r *replica) reset(ctx context.Context) error {
	end := r.end()
	return r.resetTo(ctx, topic.Position{Epoch: 1 + r.rand.Uint64N(end.Epoch+3), Offset: r.rand.Uint64N(2*end.Offset + 3)})
}

func (r *replica) resetTo(ctx context.Context, start topic.Position) error {
	r.partly = func(got *model) bool {
		return got.id == r.id && (got.start == start && len(got.batches) == 0 || r.allows(got, len(r.batches)))
	}
	if err := r.called(r.log.Reset(ctx, start), "Reset(%v)", start); err != nil {
		return err
	}
	r.model, r.partly = model{id: r.id, start: start}, nil
	return nil
}
