package replica_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// next returns an entry that changes plain records of a machine's state.
func next(d *fixture.Machine, changes ...*store.Change) *entry.Entry {
	return &entry.Entry{Id: d.State().Last + 1, Base: d.State().Last, Records: changes}
}

func TestAnUnknownTableHaltsLikeAnUnknownField(t *testing.T) {
	known := fixture.Put(fixture.Notes, "a", "x")
	newerTable, newerField := proto.CloneOf(known), proto.CloneOf(known)
	newerTable.Table = 254
	newerField.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), 1))
	for name, e := range map[string]*entry.Entry{
		"a field":           {Id: 1, Records: []*store.Change{known, newerField}},
		"a table":           {Id: 1, Records: []*store.Change{known, newerTable}},
		"a table in a part": {Id: 1, Parts: []*entry.Entry{{Records: []*store.Change{known, newerTable}}}},
	} {
		d := fixture.InMemory(t)
		if _, err := d.Apply(consensus.Entry{Command: e}); !errors.Is(err, consensus.ErrHalt) || d.Digest() != 0 {
			t.Errorf("%s: got %v and the digest %x", name, err, d.Digest())
		}
		if err := replica.Check(e); !strings.Contains(fmt.Sprint(err), "upgrade this node") {
			t.Errorf("%s: a leader checks it with %v", name, err)
		}
	}
}

// withKind returns a snapshot in the newest format, in which the records of one kind have another.
func withKind(t *testing.T, snapshot []byte, from, to byte) []byte {
	t.Helper()
	in, err := records.NewReader(bytes.NewReader(snapshot), "RVDU", replica.SnapshotNewest, store.MaxRecord)
	fixture.Must(t, err)
	var changed bytes.Buffer
	for out := records.NewWriter(&changed, "RVDU", replica.SnapshotNewest); ; {
		kind, payload, err := in.Next()
		fixture.Must(t, err)
		switch kind {
		case records.KindEnd:
			_, err := out.Close(records.Decode(payload, &replica.SnapshotEnd{}))
			fixture.Must(t, err)
			return changed.Bytes()
		case from:
			kind = to
		}
		out.WriteEncoded(kind, payload)
	}
}

func TestASnapshotWithAnUnknownTableIsRefused(t *testing.T) {
	d := fixture.InMemory(t)
	d.Commit(next(d, fixture.Put(fixture.Notes, "a", "x")))
	snapshot, notes := fixture.SnapshotBytes(t, *d.State()), fixture.Notes.Kind()
	if !bytes.Equal(withKind(t, snapshot, notes, notes), snapshot) {
		t.Fatal("the test damages the snapshot")
	}
	for to, want := range map[byte]string{254: "unknown kind 254", fixture.ByText.ID: "unknown kind 241", fixture.Copied.Kind(): "its last record says"} {
		before := d.Digest()
		err := d.Restore(bytes.NewReader(withKind(t, snapshot, notes, to)))
		if !errors.Is(err, records.ErrInvalid) || !strings.Contains(err.Error(), want) || d.Digest() != before {
			t.Errorf("with table %d: got %v, want %q and the state from before", to, err, want)
		}
	}
}

func TestDeletedPlainRecordsLeaveNoTrace(t *testing.T) {
	d, never := fixture.OnDisk(t, fixture.MemoryDir(t)), fixture.InMemory(t)
	defer d.Store.Close()
	d.SetKeys(0, 2, 1)
	never.SetKeys(0, 2, 1)

	d.Commit(next(d, fixture.Put(fixture.Notes, "a", "x"), fixture.Put(fixture.Copied, "b", "")))
	never.Commit(next(never))
	d.Write(d.Prepare())
	if head := d.State().Head()[4]; head != 2 || d.Digest() == never.Digest() || d.StateBytes() <= never.StateBytes() {
		t.Errorf("with plain records the head has format %d, or the digest or the size omit them", head)
	}

	d.Commit(next(d, fixture.Notes.DeleteOf("a"), fixture.Copied.DeleteOf("b")))
	never.Commit(next(never))
	d.Write(d.Prepare())
	if !bytes.Equal(d.Exported(), fixture.SnapshotBytes(t, *never.State())) || !bytes.Equal(d.State().Head(), never.State().Head()) {
		t.Errorf("the snapshot is %q and the head %q", d.Exported(), d.State().Head())
	}
	if d.State().Head()[4] != 1 || d.Digest() != never.Digest() || d.StateBytes() != never.StateBytes() {
		t.Error("the formats, the digest or the size tell of the deleted records")
	}
}

func TestTheLargestPlainRecordIsRestored(t *testing.T) {
	key := strings.Repeat("k", store.MaxPosition)
	const framing = 7 // the tags and lengths of both fields
	largest := fixture.Put(fixture.Copied, key, strings.Repeat("x", store.MaxRecord-len(key)-framing))
	if len(largest.GetPut()) != store.MaxRecord {
		t.Fatalf("the record has %d bytes", len(largest.GetPut()))
	}
	d := fixture.OnDisk(t, fixture.MemoryDir(t))
	defer d.Store.Close()
	d.Commit(next(d, largest))
	want := d.Digest()
	d.Write(d.Prepare())
	if d.Install(d.Exported()); d.Digest() != want || fixture.Copied.Get(d.State().Tx(), key).SizeVT() != store.MaxRecord {
		t.Error("the snapshot of its checkpoint has another state")
	}
}

// A record whose fields all have their defaults is encoded as no bytes, and has an empty position.
func TestAnEmptyPlainRecordIsKept(t *testing.T) {
	d := fixture.OnDisk(t, fixture.MemoryDir(t))
	defer d.Store.Close()
	for want, c := range []*store.Change{fixture.Copied.DeleteOf(""), fixture.Put(fixture.Copied, "", "")} {
		d.Commit(records.Decode(records.Encode(next(d, fixture.Put(fixture.Copied, "", "before"), c)), &entry.Entry{}))
		d.Write(d.Prepare())
		d.Install(d.Exported())
		if tx := d.State().Tx(); fixture.Copied.Len(tx) != want || (fixture.Copied.Get(tx, "") != nil) != (want == 1) {
			t.Errorf("after %v the table has %q", c, fixture.NotesIn(tx, fixture.Copied))
		}
	}
}
