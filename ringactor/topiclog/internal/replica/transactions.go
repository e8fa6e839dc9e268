package replica

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/segments"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/undecided"
)

// transactions is the part of a replica that knows where its undecided transactions begin. Every replica keeps that table,
// so a new leader has it at once.
type transactions struct {
	r    *replica
	book undecided.Ledger
	wake func()
	// table is nil for a topic without records, which can't have transactions.
	table *undecided.Table
}

func (ts *transactions) start(ctx actor.Context, r *replica) {
	root, self := ctx.ActorSystem().Root, ctx.Self()
	ts.r = r
	if logsettings.HasRecordsHex(r.Key().TopicID) {
		ts.book = r.connectLedger(ctx.ActorSystem())
		ts.wake = func() { root.Send(self, tick{}) }
		ts.table = new(undecided.Table)
	}
}

// load is a part of the job that opens the log.
func (ts *transactions) load(ctx context.Context, files segments.Log) {
	if ts.table != nil {
		ts.table.Decode(files.LoadUndecided(ctx))
	}
}

// onAppend is a part of each job that appends.
func (ts *transactions) onAppend(batches []*logpb.Batch) {
	if ts.table != nil {
		ts.table.Add(batches)
	}
}

// onStatus follows each job.
func (ts *transactions) onStatus(ctx actor.Context) {
	if ts.table != nil {
		ts.table.SetEnd(ts.r.disk.end.Offset)
		ts.table.Settle(ctx, ts.r.Key(), ts.book, ts.wake)
	}
}

// before describes the log up to an offset.
func (ts *transactions) before(ctx actor.Context, end uint64) *logpb.Undecided {
	if ts.table == nil {
		return &logpb.Undecided{}
	}
	described := ts.table.Before(end, ts.book.History())
	ts.table.Settle(ctx, ts.r.Key(), ts.book, ts.wake) // a new history makes the log unknown
	return described
}

// nextJob saves the table, if that is due.
func (ts *transactions) nextJob(actor.Context) *job {
	r := ts.r
	if ts.table == nil || !r.disk.isFiles {
		return nil
	}
	data, isDue := ts.table.Encode(r.disk.end.Offset, r.disk.Bytes)
	if !isDue {
		return nil
	}
	return &job{pool: &r.node.writing, work: func(ctx context.Context, log packedLog) error {
		return log.(segments.Log).SaveUndecided(ctx, data)
	}}
}

func (ts *transactions) stop() {
	if ts.table != nil {
		ts.table.Close()
	}
}
