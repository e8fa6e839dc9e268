package replica_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/backupholds"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// FuzzOutline gives a snapshot and a log to an outline and to the real machine. The outline reads
// less, so it may accept what the machine refuses. On all else they must agree.
func FuzzOutline(f *testing.F) {
	files, err := filepath.Glob("testdata/snapshot-v*.bin")
	if err != nil || len(files) < replica.SnapshotNewest {
		f.Fatalf("the golden snapshots are %q: %v", files, err)
	}
	for _, file := range files {
		snapshot, err := os.ReadFile(file)
		if err != nil {
			f.Fatal(err)
		}
		state, err := replica.ReadState(bytes.NewReader(snapshot))
		if err != nil {
			f.Fatal(err)
		}
		state, _ = state.ApplyHold(&backupholds.Hold{Id: 1})
		var held bytes.Buffer
		if _, err := state.WriteTo(&held); err != nil {
			f.Fatal(err)
		}
		for _, seed := range [][]byte{snapshot, held.Bytes(), state.Head()} {
			f.Add(seed, sampleLog(f))
		}
	}
	f.Fuzz(func(t *testing.T, snapshot, log []byte) {
		_ = newOutlined().outline.Restore(bytes.NewReader(snapshot)) // it must not panic
		snapshot = withChecksum(snapshot)
		o := newOutlined()
		outlineErr := o.outline.Restore(bytes.NewReader(snapshot))
		if o.machine.Restore(bytes.NewReader(snapshot)) != nil {
			return
		}
		o.compare(t, "the snapshot", 0, outlineErr)

		fromHead := newOutlined()
		fromHead.machine.SetState(*o.machine.State())
		fromHead.compare(t, "the head of its checkpoint", 0, fromHead.outline.Restore(bytes.NewReader(o.machine.State().Head())))

		for i, command := range commandsOf(log) {
			o.apply(t, uint64(i+1), command)
			fromHead.apply(t, uint64(i+1), command)
		}
	})
}

// withChecksum corrects the last bytes of a snapshot. Otherwise hardly any input would be accepted.
func withChecksum(snapshot []byte) []byte {
	body := slices.Clone(snapshot[:max(len(snapshot)-crc32.Size, 0)])
	return binary.LittleEndian.AppendUint32(body, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
}

// sampleLog has holds, which end in both ways, the steps of a split, and a stale entry.
func sampleLog(f *testing.F) (log []byte) {
	for _, command := range []proto.Message{
		&backupholds.Hold{Id: 1, Step: backupholds.Hold_STEP_RENEW},
		&entry.Entry{Id: 11, TimeMs: 5000, Keys: []*keystates.Key{{Key: "k", State: []byte{8, 1}}}},
		&entry.Entry{Id: 16, Records: []*store.Change{fixture.Put(fixture.Notes, "k", "text")}},
		&backupholds.Hold{Id: 2},
		&entry.Entry{Id: 12, Effects: []*entry.Change{entry.EndHold(2)}},
		&backupholds.Hold{Id: 2, Step: backupholds.Hold_STEP_RENEW},
		&backupholds.Hold{Id: 1, Step: backupholds.Hold_STEP_END},
		&entry.Entry{Id: 13, Share: &keymap.Share{Attempt: 1, SealedFor: 7}},
		&entry.Entry{Id: 14, Base: 11, Share: &keymap.Share{Attempt: 2}},
		&entry.Entry{Id: 15, Share: &keymap.Share{Modulus: 2, Sweeps: true}, Parts: []*entry.Entry{{Keys: []*keystates.Key{{Key: "k"}}}}},
	} {
		encoded, err := proto.Marshal(command)
		if err != nil {
			f.Fatal(err)
		}
		header := byte(len(encoded)) << 1
		if _, isHold := command.(*backupholds.Hold); isHold {
			header |= 1
		}
		log = append(append(log, header), encoded...)
	}
	return log
}

// commandsOf returns the commands of a log that a leader would accept. Each follows a byte with
// twice its length, plus 1 for a Hold.
func commandsOf(log []byte) (commands []proto.Message) {
	for len(log) > 0 {
		var command proto.Message = &entry.Entry{}
		if log[0]&1 != 0 {
			command = &backupholds.Hold{}
		}
		end := min(1+int(log[0]>>1), len(log))
		if proto.Unmarshal(log[1:end], command) == nil && replica.Check(command) == nil {
			commands = append(commands, command)
		}
		log = log[end:]
	}
	return commands
}

// outlined is an outline with what it has last noted, and the machine that it should follow.
type outlined struct {
	machine *replica.Machine
	outline consensus.Machine

	index  uint64
	share  replica.ShareView
	timeMs int64
	used   bool
}

func newOutlined() *outlined {
	o := &outlined{machine: replica.NewMachine()}
	o.outline = o.machine.Outline(func(index uint64, share replica.ShareView, timeMs int64, used bool) {
		o.index, o.share, o.timeMs, o.used = index, share, timeMs, used
	})
	return o
}

// apply gives a command to both. An entry without a base gets the one on which it applies.
func (o *outlined) apply(t *testing.T, index uint64, command proto.Message) {
	t.Helper()
	command = proto.Clone(command)
	results, isEntry := command.(*entry.Entry)
	if isEntry && results.GetBase() == 0 {
		results.Base = o.machine.State().Last
	}
	e, noted := consensus.Entry{Index: index, Command: command}, o.index
	want, wantErr := o.machine.Apply(e)
	got, err := o.outline.Apply(e)
	for _, result := range []proto.Message{got, want} {
		if held, ok := result.(*backupholds.Held); ok {
			held.Digest = 0 // an outline lacks the records that make it up
		}
	}
	switch {
	case !proto.Equal(got, want) || (err == nil) != (wantErr == nil) || errors.Is(err, consensus.ErrHalt) != errors.Is(wantErr, consensus.ErrHalt):
		t.Fatalf("%v: the outline returns %v, %v, and the machine %v, %v", command, got, err, want, wantErr)
	case isEntry && err == nil:
		o.compare(t, "an entry", index, nil)
	case o.index != noted:
		t.Fatalf("the outline has noted %v, which is no entry that applies", command)
	}
}

func (o *outlined) compare(t *testing.T, after string, index uint64, err error) {
	t.Helper()
	got, want := replica.StateOfOutline(o.outline), o.machine.State()
	share, _ := o.share.(*keymap.Share)
	if err != nil || o.index != index {
		t.Fatalf("after %s the outline is at index %d, want %d: %v", after, o.index, index, err)
	}
	if got.Last != want.Last || o.timeMs != want.TimeMs || !proto.Equal(share, want.Share) || (o.share == nil) != (want.Share == nil) {
		t.Fatalf("after %s the outline has entry %x, time %d and share %v, want %x, %d and %v", after, got.Last, o.timeMs, share, want.Last, want.TimeMs, want.Share)
	}
	if !backupholds.Same(got.Tx(), want.Tx()) {
		t.Fatalf("after %s the outline has the holds %v, want %v", after, slices.Collect(backupholds.All(got.Tx())), slices.Collect(backupholds.All(want.Tx())))
	}
	// After entries, used stays true when the records are deleted. Parts come only with a share.
	has := keystates.Table.Len(want.Tx())+reminders.Table.Len(want.Tx()) > 0 || items.TotalsOf(want.Tx()) != nil || want.Tx().Totals() != nil
	if index == 0 && o.used != has || has && !o.used && want.Share == nil {
		t.Fatalf("after %s the outline says used = %v, and the machine has records: %v", after, o.used, has)
	}
}
