package manager

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
)

func TestReportsDecideWhetherAPartitionSplits(t *testing.T) {
	large, busy := &partition.GroupLoad{Bytes: 1 << 30}, &partition.GroupLoad{Busy: 820, Sustained: 820}
	for name, c := range map[string]struct {
		load   *partition.GroupLoad
		use    uint32
		free   uint64 // of a node that leads nothing
		splits bool
	}{
		"large with room":           {large, 0, 5 << 30, false},
		"large without room":        {large, 0, 3 << 30, true},
		"busy":                      {busy, 900, 1 << 40, true},
		"busy on a starved process": {busy, 100, 1 << 40, false},
	} {
		t.Run(name, func(t *testing.T) {
			kind := durableKind("cart", 1)
			kind.AutoSplit = true
			w := newWorld(t, 3, Config{Kinds: []Kind{kind}})
			w.node(3).diskFree = &c.free
			for _, n := range w.nodes {
				n.start()
			}
			w.run(10 * time.Millisecond)
			w.elect(w.node(1))
			w.run(5 * time.Second)
			state := w.node(1).machine.State()
			c.load.Group = state.Kind("cart").Group(state.KindPartition("cart", 0)).Name()
			leader := &actors.PeerInfo{NodeID: preferredLeaders(state, state.Kind("cart"))[0], ClusterID: "c"}
			for range 8 {
				report := &partition.ReportLoad{Processors: 1, ProcessorUse: c.use, Groups: []*partition.GroupLoad{c.load}}
				w.node(1).Deliver(w.node(1).ring, &actors.Inbound{Peer: leader, Message: report})
				w.run(5 * time.Second)
			}
			if got := w.node(1).machine.State().KindPartition("cart", 1) != nil; got != c.splits {
				t.Errorf("it splits: %t\n%q", got, w.kindTable())
			}
		})
	}
}

type clockedEnv struct {
	actors.Env
	now, used time.Duration
}

func (e *clockedEnv) Boot() time.Duration                  { return e.now }
func (e *clockedEnv) ProcessorTime() (time.Duration, bool) { return e.used, true }

func TestProcessorUseIsThatSinceTheLastReport(t *testing.T) {
	var u usage
	env := &clockedEnv{now: time.Hour, used: time.Second}
	for _, c := range []struct {
		used time.Duration // in ten seconds
		want uint32
	}{{time.Second, 0}, {time.Second, 100}, {25 * time.Second, 2500}, {0, 1}} {
		env.now, env.used = env.now+10*time.Second, env.used+c.used
		if got := u.processorUse(env); got != c.want {
			t.Errorf("%v: got %d, want %d", c.used, got, c.want)
		}
	}
	if got := u.processorUse(struct{ actors.Env }{env}); got != 0 {
		t.Errorf("an Env without that clock gives %d", got)
	}
}

func TestAKindWithManyHopsGetsAHome(t *testing.T) {
	w := newWorld(t, 3, Config{Kinds: []Kind{durableKind("cart", 2)}})
	for _, n := range w.nodes {
		n.start()
	}
	w.run(10 * time.Millisecond)
	w.elect(w.node(1))
	w.run(5 * time.Second)
	state := w.node(1).machine.State()
	load := &partition.GroupLoad{Group: state.Kind("cart").Group(state.KindPartition("cart", 0)).Name(), Hops: 100}
	w.node(1).Deliver(w.node(1).ring, &actors.Inbound{
		Peer: &actors.PeerInfo{NodeID: 2, ClusterID: "c"}, Message: &partition.ReportLoad{Processors: 1, Groups: []*partition.GroupLoad{load}},
	})
	w.run(30 * time.Second)
	if !hasHomes(w.node(1).machine.State()) {
		t.Error("it has no home")
	}
}
