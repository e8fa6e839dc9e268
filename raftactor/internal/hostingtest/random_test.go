//go:build long

package hostingtest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// The wanted replicas of several groups change at random while nodes fail, lists arrive late and clients read and write. The invariants of the test kit hold for each group:
// one leader a term, one history, nothing acknowledged is lost. When the faults are over, the members are the wanted replicas, and nothing is left elsewhere.
func TestRandomMoves(t *testing.T) {
	k := &kinds{}
	testkit.Run(t, testkit.Scenario{
		Nodes: 5, For: 25 * time.Second,
		Chaos: testkit.Plan{
			Crash: 5 * time.Second, Pause: 8 * time.Second, Partition: 12 * time.Second, Cut: 9 * time.Second, Stall: 12 * time.Second, Streams: 10 * time.Second, Leave: 25 * time.Second, OnEvent: 0.0005,
		},
		OnReady: func(_ *testkit.World, n *testkit.Node) { k.manage(n) },
		Setup: func(w *testkit.World) {
			r := w.Rand("kinds")
			*k = kinds{w: w, groups: make(map[string]*kindGroup), delay: func(*testkit.Node) time.Duration {
				return time.Duration(r.ExpFloat64() * float64(300*time.Millisecond))
			}}
			for i := range 3 {
				name := fmt.Sprintf("cart.%d.%d", 1_000_000_000, i)
				k.move(r, name)
				load(w, name, 10+2*i, 11+2*i)
			}
			w.Eventually("the wanted replicas are the members", time.Minute, func(testkit.View) error { return k.converged() })
			w.Eventually("clients go on", 20*time.Second, testkit.Progress(20))
			w.Linearizable(testkit.KVModel)
		},
	})
}

// move changes the wanted replicas of a group from time to time, as long as there are faults. As the planner does, it waits until the members have reached the last version.
func (k *kinds) move(r *rand.Rand, name string) {
	if g := k.groups[name]; g == nil || g.settled == g.version {
		nodes := r.Perm(len(k.w.Nodes()))[:1+2*r.IntN(2)+r.IntN(2)]
		for i := range nodes {
			if nodes[i]++; i > 0 && r.IntN(4) == 0 {
				nodes[i] = -nodes[i] // it doesn't serve the group
			}
		}
		k.want(name, nodes...)
	}
	if k.w.Now() < 24*time.Second {
		k.w.After(time.Duration(r.ExpFloat64()*float64(4*time.Second)), func() { k.move(r, name) })
	}
}

func (k *kinds) converged() error {
	for name, g := range k.groups {
		if g.settled < g.version {
			return fmt.Errorf("group %s: version %d, settled is %d", name, g.version, g.settled)
		}
	}
	for _, n := range k.w.Nodes() {
		if !n.Up() {
			return errors.New("a node is down")
		}
		for name, g := range k.groups {
			wanted := slices.ContainsFunc(k.list(n).Groups, func(h consensus.HostedGroup) bool { return h.Group == name })
			_, runs := n.System().ProcessRegistry.GetLocal(actors.RaftName(name))
			if s := n.Disk().State(name); runs != wanted || !wanted && (s.Snapshot != nil || s.LastIndex > 0) {
				return fmt.Errorf("group %s, version %d: node %d runs a replica: %v, wanted: %v, log ends at %d", name, g.version, n.ID(), runs, wanted, s.LastIndex)
			}
		}
	}
	return nil
}
