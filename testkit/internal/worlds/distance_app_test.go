package worlds_test

import (
	"cmp"
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

// spread is how far apart three nodes are, and how long their disks take.
type spread struct {
	name            string
	roundTrip, sync time.Duration
}

// railway is the app of the tests of distances. Each station is a kind with one partition, and the nodes lead
// them in turn. Node 1 leads the first station and everything else.
type railway struct {
	w     *testkit.World
	kinds []ringactor.Kind
	cost  time.Duration // of a turn for load
	turns int           // for load
	hauls int           // attempts of the activity under a limit that have ended
	calls int

	first *ringactor.Typed[wagons]
	all   *ringactor.DeclaredIndex[wagons]
	load  []*ringactor.Method[wagons, int, int] // by station
	// These cause so many messages to the second station, reminders, and activities under a limit.
	forward, schedule, order *ringactor.Method[wagons, int, int]

	journey *workflow.Workflow[int, int]
	porter  ringactor.Kind
}

type wagons struct {
	Count int
	Cargo string
}

// The limit allows 160 attempts a second.
const railwayPermits, railwayHaul = 16, 100 * time.Millisecond

func newRailway(stations int) *railway {
	r := &railway{}
	haul := ringactor.DefineActivity[int, int]("Haul")
	limited := haul.Implement(func(ctx context.Context, _ string, n int) (int, error) {
		err := testkit.Sleep(ctx, railwayHaul)
		r.hauls++
		return n, err
	}, ringactor.Under(ringactor.Limit("engines", ringactor.Running(railwayPermits))))
	r.first = ringactor.Define[wagons]("station0", limited)
	ringactor.OnResult(r.first, haul, func(*ringactor.Turn, *wagons, int, *ringactor.Failure) error { return nil })
	r.all = ringactor.Index(r.first, "all", func(*wagons) ringactor.Tuple { return nil })
	repeat := func(name string, f func(*ringactor.Turn)) *ringactor.Method[wagons, int, int] {
		return ringactor.Handle(r.first, name, func(t *ringactor.Turn, _ *wagons, n int) (int, error) {
			for range n {
				f(t)
			}
			return n, nil
		})
	}
	r.forward = repeat("Forward", func(t *ringactor.Turn) { r.load[1].Send(t, t.Key(), 1) })
	r.schedule = repeat("Schedule", func(t *ringactor.Turn) { t.After(100*time.Millisecond, r.load[0].Message(1)) })
	r.order = repeat("Order", func(t *ringactor.Turn) { haul.Run(t, 0) })
	r.addStation(r.first)
	for i := 1; i < stations; i++ {
		r.addStation(ringactor.Define[wagons]("station" + strconv.Itoa(i)))
	}

	ride := ringactor.DefineActivity[int, int]("Ride")
	r.journey = workflow.Define("journey", func(w *workflow.Run, n int) (_ int, err error) {
		for n > 0 && err == nil {
			n, err = workflow.Do(w, ride, n).Get()
		}
		return n, err
	})
	r.porter = ringactor.Actors("porter", actor.PropsFromFunc(func(ctx actor.Context) {
		if n, ok := ctx.Message().(*wrapperspb.Int64Value); ok {
			ctx.Respond(n)
		}
	}), ringactor.Partitions(1))
	rides := ride.Implement(func(_ context.Context, _ string, n int) (int, error) { return n - 1, nil })
	r.kinds = append(r.kinds, r.journey.With(rides), r.porter)
	return r
}

func (r *railway) addStation(k *ringactor.Typed[wagons]) {
	r.load = append(r.load, ringactor.Handle(k, "Load", func(_ *ringactor.Turn, s *wagons, n int) (int, error) {
		r.w.Spend(r.cost)
		r.turns++
		s.Count += n
		return s.Count, nil
	}))
	r.kinds = append(r.kinds, k.Kind)
}

// runRailway calls script in a cluster that has settled.
func runRailway(t testing.TB, at spread, stations int, script func(*railway)) {
	t.Helper()
	r := newRailway(stations)
	s := testkit.Scenario{Kinds: r.kinds, For: time.Millisecond}
	s.Net.Latency, s.Disk.SyncLatency = testkit.Dist{Min: at.roundTrip / 2}, testkit.Dist{Min: at.sync}
	s.Configure = func(_ int, cfg *node.Config) { cfg.Raft.SnapshotThreshold = 10_000 }
	s.Setup = func(w *testkit.World) {
		r.w = w
		stage.Formed(w)
		w.RunFor(20 * time.Second)
		r.placeLeaders()
		script(r)
	}
	if err := testkit.Find(s, 1); err != nil {
		t.Fatal(err)
	}
}

// placement yields the Raft actor of each group, with the node that is to lead it. The limiter goes to node 2, away from
// the activities.
func (r *railway) placement(yield func(raft string, leader *testkit.Node) bool) {
	if !yield(actors.RaftName(actors.GroupMeta), r.w.Node(1)) {
		return
	}
	nodeOf := map[string]int{r.journey.Name: 1, r.porter.Name: 1}
	for i := range r.load {
		nodeOf[r.kinds[i].Name] = 1 + i%3
	}
	table := r.w.View().Table()
	for p := range table.KindPartitions() {
		if !yield(actors.RaftName(table.Kind(p.GetKind()).Group(p).Name()), r.w.Node(cmp.Or(nodeOf[p.GetKind()], 2))) {
			return
		}
	}
}

// placeLeaders undoes what the balancer has done.
func (r *railway) placeLeaders() {
	for raft, n := range r.placement {
		n.Request(raft, &consensus.TransferLeadership{ToReplica: n.Replica()}, time.Second, func(any, error) {})
	}
	r.w.RunFor(500 * time.Millisecond)
}

// areLeadersPlaced reports whether the balancer has left all leaders where placeLeaders has put them.
func (r *railway) areLeadersPlaced() bool {
	misplaced := 0
	for raft, n := range r.placement {
		misplaced++
		n.Request(raft, &consensus.GetStatus{}, time.Second, func(answer any, err error) {
			if status, _ := consensus.Reply[*consensus.Status](answer, err); status.GetLeader().GetReplica() == n.Replica() {
				misplaced--
			}
		})
	}
	r.w.RunFor(time.Millisecond)
	return misplaced == 0
}

// railwayCall is an operation on a key that nothing else uses.
type railwayCall func(ctx context.Context, n *node.Node, key string) error

func (r *railway) request(m *ringactor.Method[wagons, int, int], amount int) railwayCall {
	return func(ctx context.Context, n *node.Node, key string) error {
		return onlyError(m.Request(ctx, n, key, amount))
	}
}

func (r *railway) transaction(stations int) railwayCall {
	return func(ctx context.Context, n *node.Node, key string) error {
		steps := []ringactor.Step{r.load[0].On(key+"b", 1)}
		for _, load := range r.load[:stations] {
			steps = append(steps, load.On(key, 1))
		}
		return ringactor.Transact(ctx, n, steps...)
	}
}

// begin starts a call on a node, and passes its duration to then.
func (r *railway) begin(on int, call railwayCall, then func(time.Duration)) {
	r.calls++
	n, key := r.w.Node(on), strconv.Itoa(r.calls)
	inside.OfNode(n).GoWithin(10*time.Second, func(ctx context.Context) {
		began := r.w.Now()
		if err := call(ctx, n.Running(), key); err != nil {
			r.w.Fail("distances: calls succeed", "%v", err)
			return
		}
		then(r.w.Now() - began)
	})
}

// timeOf returns the duration of one call.
func (r *railway) timeOf(on int, call railwayCall) (took time.Duration) {
	r.begin(on, call, func(d time.Duration) { took = d })
	r.w.RunUntil(func() bool { return took > 0 }, time.Minute)
	return took
}
