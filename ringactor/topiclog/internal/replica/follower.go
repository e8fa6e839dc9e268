package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

var errDroppedDamage = errors.New("the log was damaged and is dropped, so that a new replica can copy it")

// follower carries out its leader's orders one after the other, and reports what it has synced. It needs no timer,
// because the exchange says when a report was lost.
//
// An order changes the log only if it comes from this epoch's leader and names the log's present end. So orders that
// are late or repeated do no harm.
type follower struct {
	*replica
	topic.Follow
	instance uint64
	// waiting has the orders that are not carried out yet. The running job works on the first taken of them.
	waiting []*exchange.Received
	taken   int
	// restarts is the field of the report with that name.
	restarts   uint64
	owesReport bool
	// wantedStart is where the leader's log starts, as far as this replica has been told.
	wantedStart topic.Position
}

func follow(r *replica, m *topic.Follow) *follower {
	id := r.env.NewID()
	return &follower{replica: r, Follow: *m, instance: binary.LittleEndian.Uint64(id[:]) | 1, owesReport: true}
}

func (f *follower) receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *exchange.Received:
		if m.Note.Epoch == f.Epoch && m.From.Node == f.Leader.Node && m.Note.Order != nil {
			f.waiting = append(f.waiting, m)
			return
		}
		if m.Note.Epoch < f.Epoch && m.From.Node != f.Leader.Node && m.Note.Order != nil { // it may have no other way to find out
			ctx.Send(f.node.exchange, &exchange.Tell{Port: f.port, To: m.From, Note: f.note(f.Epoch)})
		}
	case *exchange.Lost:
		f.owesReport = true
	}
	f.decline(ctx)
}

func (f *follower) advance(actor.Context) time.Duration { return never }

func (f *follower) end(ctx actor.Context) { f.release(ctx, f.waiting...) }

func (f *follower) nextJob(ctx actor.Context) *job {
	if f.node.isDamaged(f.Key()) {
		return f.drop(func(ctx actor.Context) { f.fail(ctx, errDroppedDamage) })
	}
	f.report(ctx)
	work := f.takeOrders()
	if work == nil {
		f.finishOrders(ctx)
		f.report(ctx)
		return nil
	}
	f.owesReport = true
	return &job{pool: &f.node.writing, work: work, then: f.finishOrders}
}

func (f *follower) finishOrders(ctx actor.Context) {
	for _, m := range f.waiting[:f.taken] {
		if order := m.Note.Order; order.Asks || hasGap(order, f.disk.end) {
			f.restarts = max(f.restarts, order.Round)
		}
		f.owesReport = true
	}
	f.release(ctx, f.waiting[:f.taken]...)
	f.waiting, f.taken = slices.Delete(f.waiting, 0, f.taken), 0
}

// hasGap reports whether a log still lacks batches of an order that was carried out.
func hasGap(order *logpb.Order, end topic.Position) bool {
	return len(order.Batches) > 0 && storage.Compare(end, order.Batches[len(order.Batches)-1].End()) < 0
}

// report must be called only between jobs.
func (f *follower) report(ctx actor.Context) {
	if !f.owesReport {
		return
	}
	f.owesReport = false
	note := f.note(f.Epoch)
	note.Report = &logpb.Report{Id: uint64(f.Self().ID), Instance: f.instance, Start: logpb.MarkOf(f.disk.start), End: logpb.MarkOf(f.disk.end), Restarts: f.restarts}
	ctx.Send(f.node.exchange, &exchange.Tell{Port: f.port, To: f.peer(f.Leader.Node), Note: note})
}

// takeOrders takes as many orders as one job can carry out, and returns that job's work, or nil if they need none.
func (f *follower) takeOrders() func(context.Context, storage.Log) error {
	var batches []*logpb.Batch
	end := f.disk.end
	for _, m := range f.waiting {
		order := m.Note.Order
		if cut := f.cut(order, end); cut != nil {
			if len(batches) > 0 {
				break
			}
			f.taken++
			return cut
		}
		f.taken++
		if order.Start != nil && order.Instance == f.instance {
			f.wantedStart = order.Start.Position()
		}
		if missing := after(order, end); len(missing) > 0 {
			batches, end = append(batches, missing...), missing[len(missing)-1].End()
		}
	}
	start := f.wantedStart
	trims := storage.Compare(start, f.disk.start) > 0 && storage.Compare(start, f.disk.end) <= 0
	if len(batches) == 0 && !trims {
		return nil
	}
	return func(ctx context.Context, log storage.Log) error {
		if err := store(ctx, log, batches); err != nil || !trims {
			return err
		}
		return log.TruncateStart(ctx, start)
	}
}

// cut returns the work for an order to truncate or reset a log that ends at end, or nil for any other order.
func (f *follower) cut(order *logpb.Order, end topic.Position) func(context.Context, storage.Log) error {
	switch to := order.TruncateTo.Position(); {
	case order.TruncateTo == nil && order.ResetTo == nil, order.After.Position() != end:
		return nil
	case order.ResetTo == nil && storage.Compare(to, f.disk.start) >= 0:
		return func(ctx context.Context, log storage.Log) error { return log.TruncateEnd(ctx, to) }
	}
	// If the logs part before this one's start, a loss was accepted, and nothing of it can be kept.
	return func(ctx context.Context, log storage.Log) error { return log.Reset(ctx, order.ResetTo.Position()) }
}

// after returns the batches of an order that follow a position. After a loss, a log may already have the first ones.
func after(order *logpb.Order, end topic.Position) []*logpb.Batch {
	if order.After.Position() == end {
		return order.Batches
	}
	if i := slices.IndexFunc(order.Batches, func(b *logpb.Batch) bool { return b.End() == end }); i >= 0 {
		return order.Batches[i+1:]
	}
	return nil
}

func store(ctx context.Context, log storage.Log, packed []*logpb.Batch) (err error) {
	if len(packed) == 0 {
		return nil
	}
	batches := make([]storage.Batch, len(packed))
	for i, b := range packed {
		if batches[i], err = b.Unpack(); err != nil {
			return err
		}
	}
	return appendAndSync(ctx, log, batches)
}

func appendAndSync(ctx context.Context, log storage.Log, batches []storage.Batch) error {
	if err := log.Append(ctx, batches); err != nil {
		return err
	}
	return log.Sync(ctx)
}
