package worlds_test

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

// mill is the app of TestOverload. Transactions lock its kinds in the order farm, mill, store.
type mill struct {
	kinds []ringactor.Kind
	// accepted counts the turns for messages and reminders.
	accepted int

	mills *ringactor.Typed[sacks]
	empty *ringactor.DeclaredIndex[sacks]
	// grind and weigh take time. grind and pass add to a mill's count.
	grind, weigh, pass, reap, keep *ringactor.Method[sacks, int, int]
	// toil takes so many microseconds, and adds 1.
	toil *ringactor.Method[sacks, int, int]
	// ship and plan cause so many messages and reminders, each of which takes time.
	ship, plan *ringactor.Method[sacks, int, int]

	harvest, season *workflow.Workflow[int, int]
	forecast        workflow.Query[int, int]
	miller, scale   ringactor.Kind
}

type sacks struct{ Count int }

// newMill takes two functions that let time pass in a turn: the usual time, and a given one.
func newMill(spend func(), spendFor func(time.Duration)) *mill {
	m := &mill{mills: ringactor.Define[sacks]("mill", ringactor.Partitions(1)), forecast: workflow.DefineQuery[int, int]("forecast")}
	farms, stores := ringactor.Define[sacks]("farm"), ringactor.Define[sacks]("store")
	handle := func(k *ringactor.Typed[sacks], name string, f func(*ringactor.Turn, *sacks, int)) *ringactor.Method[sacks, int, int] {
		return ringactor.Handle(k, name, func(t *ringactor.Turn, s *sacks, n int) (int, error) {
			f(t, s, n)
			return s.Count, nil
		})
	}
	add := func(_ *ringactor.Turn, s *sacks, n int) { s.Count += n }
	m.pass, m.reap, m.keep = handle(m.mills, "Pass", add), handle(farms, "Reap", add), handle(stores, "Keep", add)
	m.weigh = handle(m.mills, "Weigh", func(*ringactor.Turn, *sacks, int) { spend() })
	m.grind = handle(m.mills, "Grind", func(_ *ringactor.Turn, s *sacks, n int) {
		spend()
		s.Count += n
	})
	m.toil = handle(m.mills, "Toil", func(_ *ringactor.Turn, s *sacks, micros int) {
		spendFor(time.Duration(micros) * time.Microsecond)
		s.Count++
	})
	unload := handle(m.mills, "Unload", func(*ringactor.Turn, *sacks, int) {
		spend()
		m.accepted++
	})
	m.ship = handle(farms, "Ship", func(t *ringactor.Turn, _ *sacks, n int) {
		for range n {
			unload.Send(t, "hot", 0)
		}
	})
	m.plan = handle(m.mills, "Plan", func(t *ringactor.Turn, _ *sacks, n int) {
		for range n {
			t.After(100*time.Millisecond, unload.Message(0))
		}
	})
	m.empty = ringactor.Index(m.mills, "empty", func(*sacks) ringactor.Tuple { return nil })

	last := -1
	work := func(n int) (int, error) {
		if n != last { // the kit replays a function many times, to see whether it is deterministic
			spend()
		}
		last = n
		return n, nil
	}
	m.harvest = workflow.Define("harvest", func(_ *workflow.Run, n int) (int, error) { return work(n) })
	m.season = workflow.Define("season", func(w *workflow.Run, n int) (int, error) {
		m.forecast.Answer(w, work)
		return n, w.Sleep(time.Hour)
	}, workflow.Queries(m.forecast))
	m.miller = ringactor.Actors("miller", actor.PropsFromFunc(func(ctx actor.Context) {
		if n, ok := ctx.Message().(*wrapperspb.Int64Value); ok {
			spend()
			ctx.Respond(n)
		}
	}), ringactor.Partitions(1))
	m.scale = ringactor.Machine("scale", func() consensus.Machine { return &stage.Counter{} }, ringactor.Partitions(1))
	m.kinds = []ringactor.Kind{farms.Kind, m.mills.Kind, stores.Kind, m.harvest.Kind, m.season.Kind, m.miller, m.scale}
	return m
}

// millCall is the i-th call of its sort.
type millCall func(ctx context.Context, n *node.Node, i int) error

// entrance is a way into the cluster that TestOverload floods.
type entrance struct {
	name string
	call millCall
	// kind is the one that the status must name, if any.
	kind string
	// counts says that each call adds 1 to a mill.
	counts bool
	// oneKey says that the key "hot" is the bottleneck, and log that the replication of the log is.
	oneKey, log bool
	// keys is the number of keys, if the calls share several.
	keys int
	// maxTimeout is the longest timeout that the entrance honours, if it has such a limit.
	maxTimeout time.Duration
	// splits says that the kind is split during the spike.
	splits bool
	// delivered says that the work reaches the bottleneck through the outbox of another partition.
	delivered bool
}

func onlyError[T any](_ T, err error) error { return err }

func (m *mill) transactFromHot(ctx context.Context, n *node.Node, i int) error {
	return ringactor.Transact(ctx, n, m.pass.On("hot", 1), m.keep.On(ownKey(i), 1))
}

func (m *mill) transactThroughHot(ctx context.Context, n *node.Node, i int) error {
	return ringactor.Transact(ctx, n, m.reap.On(ownKey(i), 1), m.pass.On("hot", 1), m.keep.On(ownKey(i), 1))
}

func (m *mill) entrances() []entrance {
	own, hot := strconv.Itoa, func(int) string { return "hot" }
	request := func(method *ringactor.Method[sacks, int, int], key func(int) string) millCall {
		return func(ctx context.Context, n *node.Node, i int) error {
			return onlyError(method.Request(ctx, n, key(i), 1))
		}
	}
	return []entrance{
		{name: "requests", kind: "mill", counts: true, call: request(m.grind, own)},
		{name: "requests to one key", kind: "mill", counts: true, oneKey: true, call: request(m.grind, hot)},
		{name: "requests to 200 keys", keys: 200, kind: "mill", counts: true, call: request(m.grind, func(i int) string { return own(i % 200) })},
		{name: "requests during a split", counts: true, splits: true, call: request(m.grind, own)},
		{name: "reads", kind: "mill", call: request(m.weigh, own)},
		{name: "transactions from one key", kind: "mill", counts: true, oneKey: true, call: m.transactFromHot},
		{name: "transactions through one key", kind: "mill", counts: true, oneKey: true, call: m.transactThroughHot},
		{name: "transactions to a slow kind", kind: "mill", delivered: true, counts: true, call: func(ctx context.Context, n *node.Node, i int) error {
			return ringactor.Transact(ctx, n, m.reap.On(own(i), 1), m.grind.On(own(i), 1))
		}},
		{name: "queries", kind: "season", oneKey: true, call: func(ctx context.Context, n *node.Node, i int) error {
			_, err := m.forecast.Ask(ctx, m.season.Run(n, "hot"), i)
			if errors.Is(err, ringactor.ErrNotFound) {
				return onlyError(m.season.Start(ctx, n, "hot", 0))
			}
			return err
		}},
		{name: "starts of runs", kind: "harvest", call: func(ctx context.Context, n *node.Node, i int) error {
			return onlyError(m.harvest.Start(ctx, n, own(i), i))
		}},
		{name: "ordinary actors", kind: "miller", oneKey: true, call: func(ctx context.Context, n *node.Node, _ int) error {
			return onlyError(ringactor.Request[*wrapperspb.Int64Value](ctx, n, m.miller, "hot", wrapperspb.Int64(1)))
		}},
		{name: "state machines", log: true, call: func(ctx context.Context, n *node.Node, _ int) error {
			return onlyError(ringactor.Apply[*consensus.Proposed](ctx, n, m.scale, "hot", wrapperspb.Int64(1)))
		}},
		{name: "the key-value store", log: true, maxTimeout: 10 * time.Second, call: func(ctx context.Context, n *node.Node, i int) error {
			return onlyError(n.Coordination().Put(ctx, own(i%100), []byte("flour")))
		}},
	}
}
