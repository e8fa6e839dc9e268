package manager

import (
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func TestReportsDecideWhetherAPartitionSplits(t *testing.T) {
	large, busy := &partition.GroupLoad{Bytes: 1 << 30}, &partition.GroupLoad{Busy: 820, Sustained: 820}
	for name, c := range map[string]struct {
		load   *partition.GroupLoad
		use    uint32
		free   uint64 // of a node that leads nothing
		level  uint32 // of that node
		splits bool
	}{
		"large with room":           {large, 0, 5 << 30, metadata.LevelUsage, false},
		"large without room":        {large, 0, 3 << 30, metadata.LevelUsage, true},
		"large beside an old node":  {large, 0, 1 << 40, metadata.LevelSplits, true},
		"busy":                      {busy, 900, 1 << 40, metadata.LevelUsage, true},
		"busy on a starved process": {busy, 100, 1 << 40, metadata.LevelUsage, false},
	} {
		t.Run(name, func(t *testing.T) {
			kind := durableKind("cart", 1)
			kind.AutoSplit = true
			w := newWorld(t, 3, Config{Kinds: []Kind{kind}})
			w.node(3).diskFree, w.node(3).tags[TagFeatureLevel] = &c.free, fmt.Sprint(c.level)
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

func TestAKindGetsAHomeOnlyIfAllNodesKnowHomes(t *testing.T) {
	for _, level := range []uint32{metadata.LevelHomes - 1, metadata.LevelHomes} {
		w := newWorld(t, 3, Config{Kinds: []Kind{durableKind("cart", 2)}})
		w.node(3).tags[TagFeatureLevel] = fmt.Sprint(level)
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
		if got := hasHomes(w.node(1).machine.State()); got != (level == metadata.LevelHomes) {
			t.Errorf("at level %d, it has a home: %t", level, got)
		}
	}
}
