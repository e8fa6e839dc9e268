package leader

import (
	"fmt"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// A split that has ended leaves the items of the moved keys, which later entries remove like any others
// that were cleared. They are no reason to wait with the next split, nor a reason for it.
func TestClearedItemsAreNoRunningSplit(t *testing.T) {
	s := newSolo(t, options{Handler: add})
	s.stalled = true // so the items stay
	apply := func(e *entry.Entry) {
		e.Base, e.Id = s.replica.State().Last, s.replica.State().Last+1
		if _, err := s.machine.Apply(consensus.Entry{Command: e}); err != nil {
			t.Fatal(err)
		}
	}
	for _, key := range []string{"kept", "moved"} {
		change := &items.Change{Key: key, Collection: "c"}
		for i := range 5000 {
			change.Writes = append(change.Writes, &items.Write{Name: fmt.Append(nil, i), Value: make([]byte, 100)})
		}
		apply(&entry.Entry{Items: []*items.Change{change}})
	}
	whole := uint64(s.replica.State().Bytes())
	apply(&entry.Entry{Share: &keymap.Share{Modulus: 2, Sweeps: true}})
	apply(&entry.Entry{Share: &keymap.Share{Modulus: 2}, Items: []*items.Change{{Key: "moved", Collection: "c", Clear: true}}})
	s.actor.head = *s.replica.State()
	s.RunFor(renewInterval)

	loads := s.actor.cluster.Loads()
	if !items.Clearing(s.actor.head.Tx()) || len(loads) != 1 || loads[0].Splitting || loads[0].Bytes > whole*51/100 {
		t.Errorf("of %d bytes before the split, the controller hears %+v", whole, loads)
	}
}
