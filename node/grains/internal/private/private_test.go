package private

import "testing"

func TestFieldsAreFoundByNameAndType(t *testing.T) {
	type inner struct{ count int }
	var owner struct {
		inner
		next *inner
	}
	next, err := Allocate(&owner, "next")
	if err != nil || Set(&owner, "count", 1) != nil || Set(next, "count", 2) != nil || owner.count != 1 || owner.next.count != 2 {
		t.Errorf("got %+v, %v", owner, err)
	}
	_, noPointer := Allocate(&owner, "count")
	for i, err := range []error{noPointer, Set(&owner, "missing", 1), Set(&owner, "count", "text"), Set(nil, "count", 1)} {
		if err == nil {
			t.Errorf("mistake %d is accepted", i)
		}
	}
}
