package durable

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/collections"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

var lines = collections.Spec{Name: "lines", Type: "google.protobuf.BytesValue", Numbered: true}

// appending returns a turn that adds lines of about a size behind the others.
func appending(count, size int) func(*Turn) {
	return func(t *Turn) {
		value, _ := proto.Marshal(wrapperspb.Bytes(make([]byte, size)))
		for d := ItemsOf(t); count > 0; count-- {
			d.Put(lines, collections.NameOf(uint64(d.Len(lines.Name))), value)
		}
	}
}

func clearing(t *Turn) { ItemsOf(t).Clear(lines.Name) }

// scripted returns a handler that runs what do points to, and keeps the state.
func scripted(do *func(*Turn)) Handler {
	return func(t *Turn, state []byte, _ proto.Message) ([]byte, proto.Message, error) {
		(*do)(t)
		return state, nil, nil
	}
}

// itemBatch evaluates turns that are functions.
type itemBatch struct {
	*batch
	do func(*Turn)
}

func newItemBatch(s State) *itemBatch {
	b := &itemBatch{}
	b.batch = newBatch(s, scripted(&b.do), time.UnixMilli(1))
	b.entry.Id, b.entry.Clock = s.last+1, &Clock{}
	return b
}

func (b *itemBatch) turn(key string, do func(*Turn)) *partition.Failed {
	b.do = do
	_, failed := b.call(&request{key: key, message: consensus.Pack(one), id: []byte("id")})
	return failed
}

// commit runs one turn, and applies its entry.
func (d *onDisk) commit(key string, do func(*Turn)) {
	d.t.Helper()
	b := newItemBatch(d.state)
	if failed := b.turn(key, do); failed != nil {
		d.t.Fatal(failed)
	}
	must(d.t, Check(b.entry))
	_, err := d.Apply(consensus.Entry{Command: b.entry})
	must(d.t, err)
}

func inMemory(t fataler) *onDisk { return &onDisk{t: t, machine: &machine{replica: &Replica{}}} }

func TestTurnsOfABatchSeeTheItemsOfThoseThatSucceeded(t *testing.T) {
	b, seen := newItemBatch(State{}), -1
	b.turn("a", appending(2, 1))
	b.turn("b", appending(5, 1))
	failed := b.turn("a", func(t *Turn) {
		clearing(t)
		panic("oh")
	})
	b.turn("a", appending(1, 1))
	b.turn("a", func(t *Turn) { seen = ItemsOf(t).Len(lines.Name) })
	s, err := State{}.Apply(0, b.entry)
	if must(t, err); seen != 3 || failed.GetCode() != partition.CodePanicked || s.collections.Collection("a", lines.Name).GetCount() != 3 {
		t.Errorf("the last turn sees %d items after %v, and the state has %v", seen, failed, s.collections.Of("a"))
	}
}

func TestTurnsThatChangeNoItemAreReads(t *testing.T) {
	d := inMemory(t)
	d.commit("a", appending(1, 0))
	b := newItemBatch(d.state)
	b.turn("b", (*Turn).Delete)
	b.turn("a", func(t *Turn) {
		ItemsOf(t).Put(lines, collections.NameOf(0), nil)
		ItemsOf(t).Delete(lines, collections.NameOf(1))
		ItemsOf(t).Clear("others")
	})
	if b.changes() {
		t.Errorf("the entry is %v", b.entry)
	}
}

func TestItemsNeedTheFeatureLevel(t *testing.T) {
	b := newItemBatch(State{})
	b.entry.Clock = nil
	if failed := b.turn("a", appending(1, 1)); failed.GetCode() != partition.CodeUnavailable || b.changes() {
		t.Errorf("got %v and the entry %v", failed, b.entry)
	}
	if failed := b.turn("a", clearing); failed != nil {
		t.Errorf("a turn without a change fails: %v", failed)
	}
}

func TestOnlyMoreItemsAreRefusedAtTheBudget(t *testing.T) {
	d := inMemory(t)
	d.setKeys(0, 1, 10)
	const key = "k000000"
	d.commit(key, appending(2, 1))
	if d.commit("large", appending(100, 10_000)); d.StateBytes() < 1_000_000 || d.StateBytes() > 1_200_000 {
		t.Errorf("a million bytes of items count as %d", d.StateBytes())
	}
	remove := func(numbers ...uint64) func(*Turn) {
		return func(t *Turn) {
			for _, n := range numbers {
				ItemsOf(t).Delete(lines, collections.NameOf(n))
			}
		}
	}
	for i, do := range []func(*Turn){appending(1, 1), remove(0), remove(0, 1), clearing, (*Turn).Delete} {
		b := newItemBatch(d.state)
		b.allowance.budget = room(0)
		if failed := b.turn(key, do); overBudget(&Reply{Failed: failed}) != (i == 0) || b.changes() == (i == 0) {
			t.Errorf("turn %d: got %v and the entry %v", i, failed, b.entry)
		}
	}
}

// fullDisk is the budget of a node whose checkpoints find no room.
type fullDisk struct{ room }

func (fullDisk) NoRoom() bool { return true }

func TestAFullDiskOnlyLetsItemsBeDeleted(t *testing.T) {
	d := inMemory(t)
	d.commit("a", appending(2, 1))
	b := newItemBatch(d.state)
	b.allowance.budget = fullDisk{}
	replaced := b.turn("a", func(t *Turn) { ItemsOf(t).Put(lines, collections.NameOf(0), []byte("abc")) })
	if cleared := b.turn("a", clearing); !overBudget(&Reply{Failed: replaced}) || cleared != nil {
		t.Errorf("a value of the same size gets %v, and a clear %v", replaced, cleared)
	}
}

func TestClearedItemsLeaveInBoundedStepsUnderAnyLoad(t *testing.T) {
	d := inMemory(t)
	d.commit("a", appending(5000, 1))
	d.commit("a", (*Turn).Delete)
	if left := d.state.collections.Len(); left != 5000-512 {
		t.Errorf("%d items are left after one entry", left)
	}
	for range 10 {
		d.commit("a", func(t *Turn) {
			clearing(t)
			appending(1000, 1)(t)
		})
	}
	if left := d.state.collections.Len(); left != 1000 || d.state.collections.Sweeps() {
		t.Errorf("%d items are left, want those of the last turn", left)
	}
}

func TestIdleLeaderRemovesClearedItems(t *testing.T) {
	do := appending(5000, 1)
	s := newSolo(t, Config{Handler: scripted(&do)})
	s.run(s.request("a", "", one))
	do = clearing
	s.run(s.request("a", "", one))
	s.RunFor(time.Second)
	state := s.replica.State()
	if state.collections.Totals() != nil || state.collections.Memory() != 0 || state.collections.Digest() != 0 {
		t.Errorf("the state has %v in %d bytes", state.collections.Totals(), state.collections.Memory())
	}
	if s.RunFor(time.Minute); s.replica.State().last != state.last {
		t.Error("the leader goes on proposing")
	}
	if version := snapshotBytes(t, state)[4]; version != snapshotVersionClock {
		t.Errorf("a state without items has format %d", version)
	}
}

func TestHandlerThatRecoversFromAFaultCommitsNothing(t *testing.T) {
	d := newOnDisk(t, memoryDir(t))
	defer d.store.Close()
	d.commit("a", appending(3, 1))
	d.write(d.prepare())
	d.state.base.Retire()
	for i, then := range []func(*Turn){func(*Turn) {}, func(*Turn) { panic("another") }, appending(1, 1)} {
		b := newItemBatch(d.state)
		err := stored.Catch(func() {
			b.turn("a", func(t *Turn) {
				defer then(t)
				defer func() { _ = recover() }()
				t.After(time.Second, one)
				ItemsOf(t).Len(lines.Name)
			})
		})
		if !errors.Is(err, stored.ErrRetired) || b.changes() {
			t.Errorf("case %d: got %v and the entry %v", i, err, b.entry)
		}
	}
}

// The file is stored data: it is never written again.
func TestGoldenSnapshotWithItems(t *testing.T) {
	d := inMemory(t)
	d.commit("gone", appending(514, 0))
	d.commit("a\x00", appending(2, 3))
	d.commit("b", func(t *Turn) { ItemsOf(t).Put(collections.Spec{Name: "tags", Type: "t.Tag"}, "ключ", nil) })
	d.commit("gone", clearing)
	const file = "testdata/snapshot-v4.bin"
	got := snapshotBytes(t, d.state)
	if _, err := os.Stat(file); err != nil && *addGolden {
		must(t, os.WriteFile(file, got, 0o600))
	}
	if want, err := os.ReadFile(file); err != nil || !bytes.Equal(got, want) || got[4] != snapshotVersionItems {
		t.Errorf("the snapshot differs from %s: %v", file, err)
	}
	if s := reread(t, d.state); s.Digest() != d.Digest() || !s.collections.Sweeps() {
		t.Errorf("%s has another state", file)
	}
}

func TestExportAndImportCarryAllItems(t *testing.T) {
	d := inMemory(t)
	tags := collections.Spec{Name: "tags", Type: "unknown.Tag"}
	d.commit("a", func(t *Turn) {
		appending(3000, 200)(t)
		appending(1, collections.MaxValue-4)(t)
		ItemsOf(t).Put(tags, "\x00", nil)
		ItemsOf(t).Put(tags, "\x00\x00", []byte{0xff})
		for range 3 {
			t.After(time.Hour, wrapperspb.Bytes(make([]byte, 300<<10)))
		}
	})
	d.commit("b", appending(1, 0))
	export := func(s State) (all []*effects.KeyRecord) {
		for from := (&effects.Bookmark{}); from != nil; {
			page := newItemBatch(s).exportKeys(&effects.ExportKeys{From: from})
			all, from = append(all, page.GetRecords()...), page.GetNext()
		}
		return all
	}
	copied := inMemory(t)
	copied.commit("a", func(t *Turn) {
		ItemsOf(t).Put(collections.Spec{Name: "tags", Type: "other.Tag", Numbered: true}, collections.NameOf(1), nil)
	})
	exported := export(d.state)
	for _, check := range []bool{true, false} {
		for _, record := range exported {
			b := newItemBatch(copied.state)
			out := b.importKeys(&effects.ImportKeys{Records: []*effects.KeyRecord{record}, Existing: effects.ImportKeys_EXISTING_OVERWRITE, Check: check})
			if out.GetDone() != 1 || b.changes() == check || record.SizeVT() > maxRuntimeMessage {
				t.Fatalf("a record of %d bytes: %v", record.SizeVT(), out)
			}
			_, err := copied.Apply(consensus.Entry{Command: b.entry})
			must(t, err)
		}
	}
	if len(exported) < 6 || copied.state.Reminders() != 3 || itemsIn(copied.state) != itemsIn(d.state) {
		t.Errorf("%d records give %v", len(exported), copied.state.collections.Of("a"))
	}
}

// itemsIn describes all items, without the ids of their collections.
func itemsIn(s State) string {
	var b strings.Builder
	for key := range s.usedKeys("", "") {
		for _, c := range s.collections.Of(key) {
			fmt.Fprintln(&b, key, c.Name, c.Type, c.Numbered, c.Count, c.Bytes)
			var names []string
			for name, value := range s.Items(key, c.Name) {
				names = append(names, name)
				fmt.Fprintf(&b, "%q %x\n", name, value)
			}
			var backward []string
			for name := range s.collections.Range(c, collections.Range{Name: collections.AboveAll, Backward: true}) {
				backward = append(backward, name)
			}
			if slices.Reverse(backward); !slices.Equal(names, backward) || len(names) != int(c.Count) {
				panic(fmt.Sprintf("%v has %q, and backward %q", c, names, backward))
			}
		}
	}
	return b.String()
}

// BenchmarkAppend evaluates and applies turns that add 100 bytes to a key on disk, with a checkpoint
// after each thousand.
func BenchmarkAppend(b *testing.B) {
	for _, megabytes := range []int{0, 100} {
		b.Run(fmt.Sprint(megabytes, "MB"), func(b *testing.B) {
			d := newOnDisk(b, b.TempDir())
			defer d.store.Close()
			for range megabytes {
				d.commit("a", appending(10_000, 100))
				d.write(d.prepare())
			}
			b.ReportAllocs()
			for i := 1; b.Loop(); i++ {
				if d.commit("a", appending(1, 100)); i%1000 == 0 {
					d.write(d.prepare())
				}
			}
		})
	}
}
