package repairnotes_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/status/repairnotes"
)

// The keys and values in the output are a stored format.
func Example() {
	log := []repairnotes.Note{{}, {}} // the kind is created at revision 1
	notes := repairnotes.Notes(func(key string) ([]byte, uint64) {
		for revision, note := range slices.Backward(log) {
			if note.Key == key {
				return note.Value, uint64(revision)
			}
		}
		return nil, 0
	})
	for _, note := range []repairnotes.Note{
		repairnotes.Repaired("cart", time.UnixMilli(100)),
		repairnotes.Repaired("user", time.UnixMilli(200)),
		repairnotes.Rebuilt("user", "email", 2), // it began before that repair
		repairnotes.Rebuilt("user", "email", 4),
		repairnotes.Accepted(),
		repairnotes.Recovered(time.UnixMilli(300)),
	} {
		log = append(log, note)
		last := notes.Last("user", 1)
		fmt.Printf("%s=%s accept: %t, rebuild: %t\n", note.Key, note.Value, notes.NeedsAccepting(last), notes.NeedsRebuild(last, "user", "email"))
	}
	fmt.Println("a newer kind:", notes.NeedsAccepting(notes.Last("user", 9)))
	// Output:
	// cluster$repairs/repaired/cart=100 accept: false, rebuild: false
	// cluster$repairs/repaired/user=200 accept: true, rebuild: true
	// cluster$repairs/rebuilt/user/email=2 accept: true, rebuild: true
	// cluster$repairs/rebuilt/user/email=4 accept: true, rebuild: false
	// cluster$repairs/accepted= accept: false, rebuild: false
	// cluster$repairs/recovered=300 accept: true, rebuild: true
	// a newer kind: false
}
