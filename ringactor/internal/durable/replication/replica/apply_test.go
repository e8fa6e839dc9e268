package replica_test

import (
	"errors"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
)

func TestEntryAppliesOnlyToItsBaseAndTerm(t *testing.T) {
	var s replica.State
	first := &entry.Entry{Id: 1, Term: 3, Keys: []*keystates.Key{{Key: "a", State: []byte("x")}}}
	s, err := s.Apply(3, first)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		base, term uint64
	}{{0, 3}, {2, 3}, {1, 4}} {
		_, err := s.Apply(c.term, &entry.Entry{Id: 9, Base: c.base, Term: 3})
		var refusal *consensus.Refusal
		if !errors.As(err, &refusal) || refusal.Reason != replica.ReasonStale {
			t.Errorf("an entry on base %d in term %d: %v, want a refusal", c.base, c.term, err)
		}
	}
}
