package unique

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/partition"
)

func FuzzParseAddress(f *testing.F) {
	for _, seed := range []string{"user/7/email/a/b", "user/07/email/a", "user/7/email", "///", "u/18446744073709551616/i/v"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, key string) {
		if a, ok := ParseAddress(key); ok && (a.String() != key || !strings.HasPrefix(key, a.OfKind())) {
			t.Errorf("%q is parsed as %+v", key, a)
		}
	})
}

func TestATransactionChangesALimitedNumberOfValues(t *testing.T) {
	var all []*Change
	var err error
	for i := range MaxChanges {
		address := fmt.Sprint("user/1/email/", i)
		if all, err = Merge(all, []*Change{{Address: address, To: "a"}, {Address: address, From: []string{"b"}}}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := Merge(all, []*Change{{Address: "user/1/email/more", To: "a"}}); !errors.Is(err, partition.ErrTooLarge) {
		t.Errorf("got %v", err)
	}
}
