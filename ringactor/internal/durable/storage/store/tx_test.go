package store_test

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

func note(key, text string) *fixture.Note { return &fixture.Note{Key: key, State: []byte(text)} }

func wantNotes(t *testing.T, tx *store.Tx, notes, index string) {
	t.Helper()
	if got, indexed := fixture.NotesIn(tx, fixture.Notes), fixture.Indexed(tx); got != notes || indexed != index {
		t.Errorf("the table has %q and its index %q, want %q and %q", got, indexed, notes, index)
	}
}

func TestAForkChangesItsOriginOnlyWhenItIsJoined(t *testing.T) {
	var state store.Tx
	fixture.Notes.Put(&state, note("a", "old"))
	fixture.Notes.Put(&state, note("b", "old"))
	batch := state.Fork()
	fixture.Notes.Put(batch, note("c", "batch"))

	fixture.Notes.Put(batch.Fork(), note("d", "dropped"))
	kept := batch.Fork()
	fixture.Notes.Put(kept, note("a", "new"))
	fixture.Notes.Delete(kept, "b")
	wantNotes(t, batch, "a=old b=old c=batch", "batch:c old:a old:b")

	growth, written := batch.Growth()+kept.Growth(), batch.Written()+kept.Written()
	batch.Join(kept)
	batch.Join(nil)
	wantNotes(t, batch, "a=new c=batch", "batch:c new:a")
	wantNotes(t, &state, "a=old b=old", "old:a old:b")
	if len(batch.Changes()) != 3 || batch.Growth() != growth || batch.Written() != written {
		t.Errorf("the batch has %v, has grown by %d and has written %d, want 3 changes, %d and %d", batch.Changes(), batch.Growth(), batch.Written(), growth, written)
	}
}

func TestTheChangesOfAForkRepeatIt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var state store.Tx
		model := map[string]string{}
		for range rapid.IntRange(1, 5).Draw(t, "entries") {
			fork := state.Fork()
			for range rapid.IntRange(0, 8).Draw(t, "changes") {
				key, text := rapid.SampledFrom([]string{"a", "a\x00", "b"}).Draw(t, "key"), rapid.SampledFrom([]string{"delete", "", "x", "longer"}).Draw(t, "text")
				if text == "delete" {
					fixture.Notes.Delete(fork, key)
					delete(model, key)
				} else {
					fixture.Notes.Put(fork, note(key, text))
					model[key] = text
				}
			}
			before := state.Bytes()
			for _, c := range fork.Changes() {
				fixture.Must(t, c.Check())
				state.Apply(c)
			}
			if size := (&entry.Entry{Records: fork.Changes()}).SizeVT(); size > fork.Written() || fork.Growth() != state.Bytes()-before {
				t.Fatalf("the fork counts %d bytes for an entry of %d, and %d for a growth of %d", fork.Written(), size, fork.Growth(), state.Bytes()-before)
			}
			var direct store.Tx // without a history
			for key, text := range model {
				fixture.Notes.Put(&direct, note(key, text))
			}
			describe := func(tx *store.Tx) string {
				return fmt.Sprint(fixture.NotesIn(tx, fixture.Notes), fixture.Indexed(tx), tx.Sum(store.Plain))
			}
			if want := describe(&direct); describe(fork) != want || describe(&state) != want {
				t.Fatalf("the fork has %q and the state %q, want %q", describe(fork), describe(&state), want)
			}
		}
	})
}

func TestGrowthCountsRecordsIndexesAndWhatWillBeFreed(t *testing.T) {
	const size = 1000
	n := note("a", strings.Repeat("x", size))
	plain, indexed := new(store.Tx).Fork(), new(store.Tx).Fork()
	fixture.Copied.Put(plain, n)
	fixture.Notes.Put(indexed, n)
	if plain.Growth() < size || indexed.Growth() < plain.Growth()+size {
		t.Errorf("%d bytes count as %d, and with an index of them as %d", size, plain.Growth(), indexed.Growth())
	}
	deleting := indexed.Fork()
	if fixture.Notes.Delete(deleting, "a"); deleting.Growth() != -indexed.Growth() {
		t.Errorf("deleting %d bytes is a growth of %d", indexed.Growth(), deleting.Growth())
	}
	clearing, want := indexed.Fork(), indexed.Growth()-100
	clearing.WillFree(100)
	if indexed.Join(clearing); indexed.Growth() != want {
		t.Errorf("the growth is %d, want %d", indexed.Growth(), want)
	}
}

func TestOnlyChangesOfPlainRecordsAreCollected(t *testing.T) {
	var state store.Tx
	fixture.Notes.Put(&state, note("a", "x"))
	fork := state.Fork()
	fixture.Notes.Delete(fork, "absent")
	keystates.Set(fork, note("a", "an entry has a field for it"))
	for _, tx := range []*store.Tx{fork, nil} {
		if len(tx.Changes()) > 0 || tx.Written() > 0 {
			t.Errorf("the fork has %v in %d bytes", tx.Changes(), tx.Written())
		}
	}
}

func TestCheckRefusesWhatNoReplicaCouldApply(t *testing.T) {
	long := strings.Repeat("x", store.MaxPosition)
	for name, c := range map[string]struct {
		change *store.Change
		want   string
	}{
		"the longest key":     {fixture.Put(fixture.Copied, long, ""), ""},
		"a longer key":        {fixture.Put(fixture.Copied, long+"x", ""), "has a key of"},
		"a longer index key":  {fixture.Put(fixture.Notes, "a", long), "has a key of"},
		"a large record":      {fixture.Put(fixture.Copied, "a", strings.Repeat("x", store.MaxRecord)), "bytes, allowed are"},
		"no record":           {fixture.Notes.PutOf([]byte{0xff}), "can't be decoded"},
		"no change":           {&store.Change{Table: fixture.Notes.DeleteOf("a").GetTable()}, "is empty"},
		"an unknown table":    {&store.Change{Table: 254}, "there is no table"},
		"an id beyond a byte": {&store.Change{Table: 256 + fixture.Notes.DeleteOf("a").GetTable()}, "there is no table"},
		"an index":            {&store.Change{Table: uint32(fixture.ByText.ID)}, "there is no table"},
		"a table of its own":  {keystates.Table.DeleteOf("a"), "there is no table"},
	} {
		if err := c.change.Check(); (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestMistakesInADeclarationPanic(t *testing.T) {
	for name, spec := range map[string]store.Spec[*fixture.Note]{
		"the id of a table":   {ID: tags.Kind(), Split: store.Both},
		"the id of an index":  {ID: byLabel.ID, Split: store.Both},
		"an id that is small": {ID: store.FirstPlainID - 1, Split: store.Both},
		"an id that is large": {ID: 255, Split: store.Both},
		"no rule for a split": {ID: 254},
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if fault := fmt.Sprint(recover()); !strings.HasPrefix(fault, "store: ") {
					t.Errorf("the panic is %s", fault)
				}
			}()
			store.Declare(spec)
		})
	}
}

func TestSplitRulesSayWhichHalfHasARecord(t *testing.T) {
	const key = "a"
	own := &keymap.Share{Modulus: 2, Partition: keymap.PartitionOf(key, 2)}
	other := &keymap.Share{Modulus: 2, Partition: 1 - own.Partition}
	for name, c := range map[string]struct {
		table         *store.Table[*fixture.Note]
		key           string
		parent, child *keymap.Share
		keeps, goes   bool
	}{
		"follows a key that moves": {fixture.Notes, key, other, own, false, true},
		"follows a key that stays": {fixture.Notes, key, own, other, true, false},
		"follows no key":           {fixture.Notes, "", other, own, true, false},
		"both, and the key moves":  {fixture.Copied, key, other, own, true, true},
		"both, and the key stays":  {fixture.Copied, key, own, other, true, true},
		"stays, and the key moves": {fixture.Staying, key, other, own, true, false},
	} {
		put := fixture.Put(c.table, c.key, "x")
		if keeps, goes := c.table.Keeps(c.parent, c.key, put.GetPut()), c.table.GoesTo(c.child, c.key, put.GetPut()); keeps != c.keeps || goes != c.goes || put.GoesTo(c.child) != c.goes {
			t.Errorf("%s: the parent keeps it: %v, the child gets it: %v, and a change of it: %v", name, keeps, goes, put.GoesTo(c.child))
		}
		if c.goes && !c.table.DeleteOf(c.key).GoesTo(c.child) {
			t.Errorf("%s: the child doesn't learn of its deletion", name)
		}
		if c.table.Keeps(&keymap.Share{FilledBy: 1}, c.key, put.GetPut()) {
			t.Errorf("%s: a child keeps it for another attempt", name)
		}
	}
}
