package points

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
)

func TestChainsThatAreCarriedOverShareNoObjectWithAWipedGroup(t *testing.T) {
	ctx, b := t.Context(), bucket.Directory(t.TempDir())
	must := (&series{t: t}).must
	first, r := &Writer{Bucket: b, Series: "c", Ticket: 1}, &Reader{Manifest: &Manifest{}, Point: Point{Series: "c"}, bucket: b}
	random, plain, tainted := rand.NewChaCha8([32]byte{}), map[string][]byte{}, map[string]bool{}
	isWiped := func(group string) bool { return group == "user.2.0" }
	for _, g := range []struct {
		name string
		size int
	}{{"meta", 100}, {"gone.9.0", 100}, {"cart.1.0", 100}, {"cart.1.1", 100 << 10}, {"user.2.0", 100 << 10}, {"user.2.1", 100}, {"user.2.2", 2 << 20}} {
		plain[g.name] = make([]byte, g.size)
		_, _ = random.Read(plain[g.name])
		e, err := first.Add(ctx, g.name, plain[g.name])
		must(err)
		isGone := g.name == "gone.9.0" || g.name == "user.2.0" // the chain of the second was too long
		if tainted[e.Object] = tainted[e.Object] || isGone || isWiped(g.name); !isGone {
			r.Chains = append(r.Chains, &Chain{Group: g.name, Log: []Extent{e}})
		}
	}
	must(first.Flush(ctx))

	second := &Writer{Bucket: b, Series: "c", Ticket: 2}
	kept, err := r.CarryOver(ctx, second, isWiped, func(kind string) bool { return kind == "user" })
	must(err)
	must(second.Flush(ctx))
	var got []string
	for _, c := range kept {
		e := c.Log[0]
		if data, err := r.readExtent(ctx, e); err != nil || !bytes.Equal(data, plain[c.Group]) || tainted[e.Object] {
			t.Errorf("group %s has the extent %+v: %v", c.Group, e, err)
		}
		ticket, _ := ticketOf(e.Object)
		got = append(got, c.Group+map[uint64]string{1: " stays as " + string(e.Only), 2: " is copied"}[ticket])
	}
	if want := "meta is copied, cart.1.0 is copied, cart.1.1 stays as kind, user.2.1 is copied, user.2.2 stays as group"; strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}
