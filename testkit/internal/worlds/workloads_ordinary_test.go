package worlds_test

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func init() {
	workloadTable.Add("sends-beside-requests-in-a-move", movingBacklog{burst: 800, everyTicks: 100}.row)
	workloadTable.Add("requests-beside-few-sends-in-a-move", movingBacklog{burst: 1, everyTicks: 1}.row)
}

// movingBacklog is a row in which one key of ordinary actors gets bursts of sends. That key and another one of the same
// partition also get requests. A message takes 5 ms, and the actors' node stops after five seconds.
type movingBacklog struct{ burst, everyTicks int }

const backlogTick, backlogTicks = 45 * time.Millisecond, 300

// backlogRun is the state of such a row.
type backlogRun struct {
	*testkit.World
	kind    ringactor.Kind
	sheet   *workloads.Sheet
	sentAt  []time.Duration // the index is the number of a send
	handled int64
	open    int                // requests
	owner   *actor.ActorSystem // where an actor has last started
}

func (b movingBacklog) row(sheet *workloads.Sheet) error {
	r := &backlogRun{sheet: sheet}
	r.kind = ringactor.Actors("meter", actor.PropsFromFunc(r.receive), ringactor.Partitions(1))
	return testkit.Find(testkit.Scenario{
		Nodes: 3,
		For:   time.Millisecond,
		Kinds: []ringactor.Kind{r.kind},
		Setup: func(w *testkit.World) { b.play(r, w) },
	}, 1)
}

func (b movingBacklog) play(r *backlogRun, w *testkit.World) {
	r.World, r.sentAt, r.handled = w, nil, 0
	w.RunFor(50 * time.Second) // until the leaders are balanced
	r.send(w.Node(1), 1)
	w.RunUntil(func() bool { return r.handled == 1 }, 10*time.Second)
	owner := w.Node(1)
	for _, n := range w.Nodes() {
		if n.System() == r.owner {
			owner = n
		}
	}
	first, others := r.owner, w.NodesWithout(owner)
	w.After(5*time.Second, func() { owner.Leave(20 * time.Second) })
	for tick := range backlogTicks {
		if tick%b.everyTicks == 0 {
			r.send(others[0], b.burst)
		}
		r.request(others[tick%2], "quiet", "requests to another key")
		if tick%5 == 0 {
			r.request(others[tick%2], "busy", "requests after the sends")
		}
		w.RunFor(backlogTick)
	}
	isDone := w.RunUntil(func() bool { return r.open == 0 && r.handled == int64(len(r.sentAt)) }, time.Minute)
	w.Require("a move loses no message", isDone && r.owner != first, "%d of %d were handled", r.handled, len(r.sentAt))
	owner.Restart()
}

func (r *backlogRun) send(from *testkit.Node, count int) {
	for range count {
		from.System().Root.Send(r.kind.PID("busy"), wrapperspb.Int64(int64(len(r.sentAt))))
		r.sentAt = append(r.sentAt, r.Now())
	}
}

func (r *backlogRun) request(from *testkit.Node, key, callers string) {
	began := r.Now()
	r.open++
	from.Go("caller", func(ctx context.Context, n *node.Node) error {
		_, err := ringactor.Request[*emptypb.Empty](ctx, n, r.kind, key, &emptypb.Empty{})
		r.open--
		r.sheet.Callers(callers).Add(err, began, r.Now())
		r.Require("a move fails no request", err == nil, "%s: %v", callers, err)
		return nil
	})
}

func (r *backlogRun) receive(ctx actor.Context) {
	work := func(ctx context.Context, _ ringactor.Node) error { return testkit.Sleep(ctx, 5*time.Millisecond) }
	switch m := ctx.Message().(type) {
	case *actor.Started:
		r.owner = ctx.ActorSystem()
	case *emptypb.Empty:
		ringactor.Await(ctx, work, func(error) { ctx.Respond(m) })
	case *wrapperspb.Int64Value:
		r.Require("a move keeps the order", m.GetValue() == r.handled, "%d comes instead of %d", m.GetValue(), r.handled)
		r.handled++
		if m.GetValue() > 0 { // the first one only finds the owner
			r.sheet.Callers("sends").Add(nil, r.sentAt[m.GetValue()], r.Now())
		}
		ringactor.Await(ctx, work, nil)
	}
}
