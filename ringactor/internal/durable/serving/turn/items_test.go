package turn_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// appending returns a turn that adds lines of about a size behind the others.
func appending(count, size int) func(*turn.Turn) {
	return func(t *turn.Turn) { fixture.Appending(count, size)(turn.ItemsOf(t)) }
}

func clearing(t *turn.Turn) { turn.ItemsOf(t).Clear(fixture.Lines.Name) }

// scripted returns a handler that runs what do points to, and keeps the state.
func scripted(do *func(*turn.Turn)) turn.Handler {
	return func(t *turn.Turn, state []byte, _ proto.Message) ([]byte, proto.Message, error) {
		(*do)(t)
		return state, nil, nil
	}
}

// itemBatch evaluates turns that are functions.
type itemBatch struct {
	*turn.Batch
	do func(*turn.Turn)
}

func newItemBatch(s replica.State) *itemBatch {
	b := &itemBatch{}
	b.Batch = newBatch(s, scripted(&b.do), time.UnixMilli(1))
	b.Entry.Id, b.Entry.Clock = s.Last+1, &entry.Clock{}
	return b
}

func (b *itemBatch) turn(key string, do func(*turn.Turn)) *partition.Failed {
	b.do = do
	failed := b.Call(&turn.Request{Key: key, Message: consensus.Pack(one), ID: []byte("id")})
	return failed
}

// commit runs one turn, and applies its entry.
func commit(t testing.TB, d *fixture.Machine, key string, do func(*turn.Turn)) {
	t.Helper()
	b := newItemBatch(*d.State())
	if failed := b.turn(key, do); failed != nil {
		t.Fatal(failed)
	}
	d.Commit(b.Entry)
}

func TestTurnsOfABatchSeeTheItemsOfThoseThatSucceeded(t *testing.T) {
	b, seen := newItemBatch(replica.State{}), -1
	b.turn("a", appending(2, 1))
	b.turn("b", appending(5, 1))
	failed := b.turn("a", func(t *turn.Turn) {
		clearing(t)
		panic("oh")
	})
	b.turn("a", appending(1, 1))
	b.turn("a", func(t *turn.Turn) { seen = turn.ItemsOf(t).Len(fixture.Lines.Name) })
	s, err := replica.State{}.Apply(0, b.Entry)
	if fixture.Must(t, err); seen != 3 || failed.GetCode() != partition.CodePanicked || items.CollectionOf(s.Tx(), "a", fixture.Lines.Name).GetCount() != 3 {
		t.Errorf("the last turn sees %d items after %v, and the state has %v", seen, failed, items.Of(s.Tx(), "a"))
	}
}

func TestTurnsThatChangeNoItemAreReads(t *testing.T) {
	d := fixture.InMemory(t)
	commit(t, d, "a", appending(1, 0))
	b := newItemBatch(*d.State())
	b.turn("b", (*turn.Turn).Delete)
	b.turn("a", func(t *turn.Turn) {
		turn.ItemsOf(t).Put(fixture.Lines, items.NameOf(0), nil)
		turn.ItemsOf(t).Delete(fixture.Lines, items.NameOf(1))
		turn.ItemsOf(t).Clear("others")
	})
	if b.Changes() {
		t.Errorf("the entry is %v", b.Entry)
	}
}

func TestOnlyMoreItemsAreRefusedAtTheBudget(t *testing.T) {
	d := fixture.InMemory(t)
	d.SetKeys(0, 1, 10)
	const key = "k000000"
	commit(t, d, key, appending(2, 1))
	if commit(t, d, "large", appending(100, 10_000)); d.StateBytes() < 1_000_000 || d.StateBytes() > 1_200_000 {
		t.Errorf("a million bytes of items count as %d", d.StateBytes())
	}
	remove := func(numbers ...uint64) func(*turn.Turn) {
		return func(t *turn.Turn) {
			for _, n := range numbers {
				turn.ItemsOf(t).Delete(fixture.Lines, items.NameOf(n))
			}
		}
	}
	for i, do := range []func(*turn.Turn){appending(1, 1), remove(0), remove(0, 1), clearing, (*turn.Turn).Delete} {
		b := newItemBatch(*d.State())
		b.SetBudget(room(0))
		if failed := b.turn(key, do); overBudget(&protocol.Reply{Failed: failed}) != (i == 0) || b.Changes() == (i == 0) {
			t.Errorf("turn %d: got %v and the entry %v", i, failed, b.Entry)
		}
	}
}

// fullDisk is the budget of a node whose checkpoints find no room.
type fullDisk struct{ room }

func (fullDisk) NoRoom() bool { return true }

func TestAFullDiskOnlyLetsItemsBeDeleted(t *testing.T) {
	d := fixture.InMemory(t)
	commit(t, d, "a", appending(2, 1))
	b := newItemBatch(*d.State())
	b.SetBudget(fullDisk{})
	replaced := b.turn("a", func(t *turn.Turn) { turn.ItemsOf(t).Put(fixture.Lines, items.NameOf(0), []byte("abc")) })
	if cleared := b.turn("a", clearing); !overBudget(&protocol.Reply{Failed: replaced}) || cleared != nil {
		t.Errorf("a value of the same size gets %v, and a clear %v", replaced, cleared)
	}
}

func TestClearedItemsLeaveInBoundedStepsUnderAnyLoad(t *testing.T) {
	d := fixture.InMemory(t)
	commit(t, d, "a", appending(5000, 1))
	commit(t, d, "a", (*turn.Turn).Delete)
	if left := items.Table.Len(d.State().Tx()); left != 5000-512 {
		t.Errorf("%d items are left after one entry", left)
	}
	for range 10 {
		commit(t, d, "a", func(t *turn.Turn) {
			clearing(t)
			appending(1000, 1)(t)
		})
	}
	if left := items.Table.Len(d.State().Tx()); left != 1000 || items.Clearing(d.State().Tx()) {
		t.Errorf("%d items are left, want those of the last turn", left)
	}
}

func TestANewCollectionSharesNothingWithOneThatIsStillBeingCleared(t *testing.T) {
	d := fixture.InMemory(t)
	commit(t, d, "a", appending(5000, 1))
	commit(t, d, "a", clearing)
	commit(t, d, "a", appending(3, 1))
	for i := 0; i < 20 && items.Clearing(d.State().Tx()); i++ {
		commit(t, d, "b", appending(1, 1))
		commit(t, d, "b", clearing)
	}
	if left := items.Table.Len(d.State().Tx()); left != 3 {
		t.Errorf("%d items are left, want the 3 new ones", left)
	}
}

func TestHandlerThatRecoversFromAFaultCommitsNothing(t *testing.T) {
	d := fixture.OnDisk(t, fixture.MemoryDir(t))
	defer d.Store.Close()
	commit(t, d, "a", appending(3, 1))
	d.Write(d.Prepare())
	d.State().Tx().Base().Retire()
	for i, then := range []func(*turn.Turn){func(*turn.Turn) {}, func(*turn.Turn) { panic("another") }, appending(1, 1)} {
		b := newItemBatch(*d.State())
		err := stored.Catch(func() {
			b.turn("a", func(t *turn.Turn) {
				defer then(t)
				defer func() { _ = recover() }()
				t.After(time.Second, one)
				turn.ItemsOf(t).Len(fixture.Lines.Name)
			})
		})
		if !errors.Is(err, stored.ErrRetired) || b.Changes() {
			t.Errorf("case %d: got %v and the entry %v", i, err, b.Entry)
		}
	}
}

func TestExportAndImportCarryAllItems(t *testing.T) {
	d := fixture.InMemory(t)
	tags := items.Spec{Name: "tags", Type: "unknown.Tag"}
	commit(t, d, "a", func(t *turn.Turn) {
		appending(3000, 200)(t)
		appending(1, items.MaxValue-4)(t)
		turn.ItemsOf(t).Put(tags, "\x00", nil)
		turn.ItemsOf(t).Put(tags, "\x00\x00", []byte{0xff})
		for range 3 {
			t.After(time.Hour, wrapperspb.Bytes(make([]byte, 300<<10)))
		}
	})
	commit(t, d, "b", appending(1, 0))
	export := func(s replica.State) (all []*protocol.KeyRecord) {
		for from := (&protocol.Bookmark{}); from != nil; {
			answer, _ := newItemBatch(s).View().Answer(&protocol.ExportKeys{From: from})
			page := answer.(*protocol.ExportPage)
			all, from = append(all, page.GetRecords()...), page.GetNext()
		}
		return all
	}
	copied := fixture.InMemory(t)
	commit(t, copied, "a", func(t *turn.Turn) {
		turn.ItemsOf(t).Put(items.Spec{Name: "tags", Type: "other.Tag", Numbered: true}, items.NameOf(1), nil)
	})
	exported := export(*d.State())
	for _, check := range []bool{true, false} {
		for _, record := range exported {
			b := newItemBatch(*copied.State())
			out := b.ImportKeys(&protocol.ImportKeys{Records: []*protocol.KeyRecord{record}, Existing: protocol.ImportKeys_EXISTING_OVERWRITE, Check: check})
			if out.GetDone() != 1 || b.Changes() == check || record.SizeVT() > protocol.MaxRuntimeMessage {
				t.Fatalf("a record of %d bytes: %v", record.SizeVT(), out)
			}
			_, err := copied.Apply(consensus.Entry{Command: b.Entry})
			fixture.Must(t, err)
		}
	}
	if len(exported) < 6 || reminders.Table.Len(copied.State().Tx()) != 3 || fixture.ItemsIn(copied.State()) != fixture.ItemsIn(d.State()) {
		t.Errorf("%d records give %v", len(exported), items.Of(copied.State().Tx(), "a"))
	}
}

// BenchmarkAppend evaluates and applies turns that add 100 bytes to a key on disk, with a checkpoint
// after each thousand.
func BenchmarkAppend(b *testing.B) {
	for _, megabytes := range []int{0, 100} {
		b.Run(fmt.Sprint(megabytes, "MB"), func(b *testing.B) {
			d := fixture.OnDisk(b, b.TempDir())
			defer d.Store.Close()
			for range megabytes {
				commit(b, d, "a", appending(10_000, 100))
				d.Write(d.Prepare())
			}
			b.ReportAllocs()
			for i := 1; b.Loop(); i++ {
				if commit(b, d, "a", appending(1, 100)); i%1000 == 0 {
					d.Write(d.Prepare())
				}
			}
		})
	}
}
