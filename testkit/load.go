package testkit

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// loadNode is a node as the clients of package load see it.
type loadNode struct{ *Node }

func (n loadNode) Host() *world.Host { return n.host }

func (n loadNode) RequestTo(process actor.Process, pid *actor.PID, message any, limit time.Duration, end func(any, error)) {
	n.askProcess(process, pid, message, limit, end)
}

func (w *World) newLoad() load.Cluster {
	return load.Cluster{
		World: w.World, FaultsOver: func() bool { return w.chaos.faultsOver }, HealedAt: func() time.Duration { return w.chaos.healedAt },
		ClocksWrong: w.chaos.clocksWrong,
		Eventually: func(name string, within time.Duration, check func() error) {
			w.Eventually(name, within, func(View) error { return check() })
		},
	}
}

// Traffic makes every node send perSecond numbered messages a second to the others, in bursts and in every class, and watch actors on other nodes
// that end after a while. Between two nodes the messages of a class arrive at most once, in order and unchanged; datagrams may be
// lost, doubled and overtaken. A watcher is notified of the end, once, at the latest when the faults are over.
func (w *World) Traffic(perSecond float64) { w.traffic = load.StartTraffic(&w.load, perSecond) }

// Sessions makes clients write in client sessions of the metadata group, perSecond times a second in total. A write whose outcome is unknown is
// sent again to another node with the same number, and sometimes to two nodes at once. The kit checks that each number is applied once and
// has one result.
func (w *World) Sessions(clients int, perSecond float64) {
	load.StartSessions(&w.load, clients, perSecond)
}

// kindsOf returns the kinds that a node runs.
func (w *World) kindsOf(n *Node) []ringactor.Kind {
	kinds := slices.Clone(w.scenario.Kinds)
	if w.app != nil {
		kinds = append(kinds, w.app.kindsOf(n)...)
	}
	if w.scenario.KindsOf != nil {
		kinds = append(kinds, w.scenario.KindsOf(n.ID())...)
	}
	if w.scenario.Workload.Sums > 0 {
		kinds = append(kinds, load.SumKind(4))
	}
	if w.calls != nil {
		kinds = append(kinds, w.calls.Kind())
	}
	if w.bank != nil {
		kinds = append(kinds, w.bank.Kinds()...)
	}
	return kinds
}

// startBank starts the bank. If that gets another kind, one node after the other restarts with it.
func (w *World) startBank(perSecond float64) {
	w.bank.Start(perSecond)
	w.After(w.scenario.For/2, func() {
		if !w.bank.Upgrade() {
			return
		}
		for i, n := range w.nodes {
			life := n.host.Life()
			w.After(w.scenario.For/2*time.Duration(i)/time.Duration(len(w.nodes)), func() {
				if n.Up() && n.host.Life() == life {
					n.Restart()
				}
			})
		}
	})
}
