package swimwiring

import (
	"fmt"
	"testing"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/ringactor/ring"
)

func ringOf(members uint64) *Ring {
	r := NewRing(live.NewSystem(actors.WithLogger(zap.NewNop())), ring.DefaultVirtualNodes)
	for id := range members {
		r.roster.Apply(&membership.Joined{Member: &membership.Member{NodeId: id + 1, State: membership.StateAlive}})
	}
	return r
}

func TestRingIsBuiltOnlyWhenKeysMove(t *testing.T) {
	r := ringOf(1)
	before := r.Snapshot()
	r.roster.Apply(&membership.Suspected{Member: &membership.Member{NodeId: 1, State: membership.StateSuspect}})
	if owner, err := r.KeyOwner("tea"); owner.GetState() != membership.StateSuspect || r.Snapshot() != before {
		t.Errorf("after a suspicion the owner is %v, %v, on the ring %p instead of %p", owner, err, r.Snapshot(), before)
	}
	r.roster.Apply(&membership.Died{Member: &membership.Member{NodeId: 1, State: membership.StateDead}})
	if r.Snapshot().Len() != 0 {
		t.Errorf("the ring has %v", r.Snapshot().Nodes())
	}
}

// BenchmarkRing measures an event that moves keys, alone and with a lookup after it, and a lookup without an event.
func BenchmarkRing(b *testing.B) {
	events := []any{
		&membership.Died{Member: &membership.Member{NodeId: 1, State: membership.StateDead}},
		&membership.Recovered{Member: &membership.Member{NodeId: 1, State: membership.StateAlive}},
	}
	for _, members := range []uint64{5, 500} {
		for _, c := range []struct{ event, lookup bool }{{true, false}, {true, true}, {false, true}} {
			b.Run(fmt.Sprintf("members=%d/event=%v/lookup=%v", members, c.event, c.lookup), func(b *testing.B) {
				r := ringOf(members)
				r.Snapshot()
				for i := 0; b.Loop(); i++ {
					if c.event {
						r.roster.Apply(events[i%2])
					}
					if c.lookup {
						_, _ = r.KeyOwner("tea")
					}
				}
			})
		}
	}
}
