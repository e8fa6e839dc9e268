package raftactor

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// copyLog copies the log of a running node. The function puts it back after the node has stopped.
func (n *node) copyLog() (putBack func()) {
	s := n.store.State("kv")
	entries, err := n.store.Entries("kv", s.FirstIndex, s.LastIndex+1, math.MaxUint64)
	if err != nil {
		n.w.t.Fatal(err)
	}
	return func() {
		n.format()
		n.store.Store.Submit([]logstore.GroupWrite{{Group: "kv", Snapshot: s.Snapshot, Entries: entries, HardState: s.HardState}}, 1)
	}
}

// Two of three replicas acknowledge writes. One of them comes back on an earlier copy of its disk,
// and goes on with the third. Then the only replica that has the writes returns.
func TestLostWritesAreReportedAndKept(t *testing.T) {
	for name, c := range map[string]struct {
		lost     int  // writes
		later    int  // writes before the replica returns
		sameTerm bool // the term of the lost writes is lost too, and used again
	}{
		"nothing written since":       {lost: 40},
		"one write":                   {lost: 1},
		"a longer log":                {lost: 3, later: 10},
		"a compacted log":             {lost: 3, later: 70},
		"the same term":               {lost: 5, sameTerm: true},
		"the same term, other writes": {lost: 5, later: 8, sameTerm: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := cluster(t, 83, 3)
			w.leader().set("a", "1")
			w.agree(w.nodes...)
			copied, keeper, away := w.leader(), w.followers()[0], w.followers()[1]
			if c.sameTerm {
				copied, away = away, copied
			}
			putBack := copied.copyLog()
			away.crash()
			w.write(c.lost)
			w.run(4 * beatEvery)
			term := keeper.status().GetTerm()
			copied.crash()
			keeper.crash()
			kept := keeper.store.State("kv")

			putBack()
			clear(w.entries)
			clear(w.leaders)
			copied.start(nil, small)
			away.start(nil, small)
			if got := w.leader().status().GetTerm(); (got == term) != c.sameTerm {
				t.Fatalf("term %d after %d: choose another seed", got, term)
			}
			writes := c.later
			for range 2 { // the second time, the leader's log no longer shows the difference
				for i := range writes {
					w.leader().set("later", fmt.Sprint(i))
				}
				w.run(time.Second)
				clear(w.entries)
				keeper.start(nil)
				w.run(time.Second)
				clear(w.entries)
				if s := keeper.status(); !s.GetConflict() || s.GetDamaged() || !strings.Contains(s.GetHalted(), "recover reset") {
					t.Fatalf("status: %v", s)
				}
				if s := keeper.store.State("kv"); s.FirstIndex != kept.FirstIndex || s.LastIndex != kept.LastIndex {
					t.Fatalf("the log was %v, and is %v", kept, s)
				}
				keeper.crash()
				writes = 70
				w.leader().await(&consensus.TransferLeadership{})
			}
		})
	}
}
