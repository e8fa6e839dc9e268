package ringactor_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Whichever key of a transaction remembers its answers, erasing any of its keys removes them.
func TestAnErasureReachesTheAnswersOfTransactions(t *testing.T) {
	for _, erased := range []struct {
		kind int
		key  string
	}{{0, "ann"}, {0, "bob"}, {1, "ann"}} {
		c := newClub(t)
		repeat := func(id, key string) error {
			return ringactor.TransactWithID(t.Context(), c.Harness, id, c.on(0, "ann"+key, 1, ""), c.on(0, "bob"+key, 1, ""), c.on(1, "ann"+key, 1, ""))
		}
		var others error
		for i := range 3 {
			others = errors.Join(others, repeat("other", fmt.Sprint(i)))
		}
		if err := errors.Join(others, repeat("once", ""), ringactor.Erase(t.Context(), c.Harness, c.kinds[erased.kind].Kind, erased.key)); err != nil {
			t.Fatal(err)
		}
		if err := repeat("once", ""); !errors.Is(err, ringactor.ErrRejected) || ringactor.RefusalReason(err) != ringactor.ReasonErased {
			t.Errorf("after erasing %v, the repetition returns %v", erased, err)
		}
		if err := repeat("other", "1"); err != nil || c.ask(0, "ann1", memberChange{}).Cents != 1 {
			t.Errorf("after erasing %v, another transaction returns %v, or has run again", erased, err)
		}
	}
}
