package wiping

import (
	"fmt"
	"testing"
)

func TestAScopeHasAPartitionWithItsRelatives(t *testing.T) {
	scope := Nothing.With(FamilyOf("user", 5, 0), FamilyOf("my.cart", 11, 8), FamilyOf("user", 1, 2), FamilyOf("my.cart", 3, 8))
	if scope != "my.cart/3/8 user/0/1" { // a stored format
		t.Errorf("the scope is %q", scope)
	}
	for group, want := range map[string]bool{"my.cart.7.3": true, "my.cart.9.19": true, "my.cart.7.4": false, "user.2.6": true, "cart.1.3": false, "meta": false} {
		if scope.Members().Has(group) != want || Nothing.Members().Has(group) || !Everything.Members().Has(group) {
			t.Errorf("%s should be in the scope: %t", group, want)
		}
	}
}

func TestAScopeWidensInDoubtAndAtItsLimits(t *testing.T) {
	var partitions, kinds []Scope
	for i := range uint32(2000) {
		partitions, kinds = append(partitions, FamilyOf("user", i, 1024)), append(kinds, FamilyOf(fmt.Sprint("kind", i), 0, 1))
	}
	for _, c := range []struct{ got, want Scope }{
		{Nothing.With(Nothing), Nothing}, {Nothing.With(partitions...), "user/0/1"}, {Nothing.With(kinds...), Everything},
		{Scope("user/0/1").With(Everything), Everything}, {Nothing.With("user/0/0"), Everything}, {Nothing.With("user"), Everything},
	} {
		if c.got != c.want {
			t.Errorf("got %.50q, want %q", c.got, c.want)
		}
	}
}
