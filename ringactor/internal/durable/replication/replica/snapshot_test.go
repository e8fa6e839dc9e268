package replica_test

import (
	"bytes"
	"fmt"
	"os"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/backupholds"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

var one = wrapperspb.Int64(1)

// inNewestFormat returns a snapshot with the same records, byte for byte, under the number of the newest format.
func inNewestFormat(t *testing.T, snapshot []byte) []byte {
	t.Helper()
	return withKind(t, snapshot, records.KindEnd, records.KindEnd)
}

// The files are stored data: they are never written again.
func TestGoldenSnapshots(t *testing.T) {
	message := consensus.Pack(one)
	reply := &protocol.Reply{Number: 7, Message: message}
	var state replica.State
	for i, e := range []*entry.Entry{{
		Id: 1, TimeMs: 1000,
		Keys:     []*keystates.Key{{Key: "a", State: []byte{8, 1}}},
		Answered: []*replies.Answered{{NodeId: 1, Incarnation: 1, Replies: []*protocol.Reply{reply}}},
		Ids:      []*replies.RequestID{{Key: "a", Id: []byte("x"), TimeMs: 1000, Reply: reply}},
		Added:    []*reminders.Reminder{{Id: &reminders.ReminderID{DueMs: 9000, Number: 1}, Key: "a", Message: message}},
	}, {
		Id: 2, Base: 1, TimeMs: 3000,
		Clock:    &entry.Clock{ElapsedMs: 1500, MissedMs: 1200, WallMs: 2700},
		Answered: []*replies.Answered{{NodeId: 2, Incarnation: 1, Replies: []*protocol.Reply{reply}}},
		Ids:      []*replies.RequestID{{Key: "a", Id: []byte("y"), TimeMs: 1500, Reply: &protocol.Reply{Number: 7}, AnsweredTo: 2, MessageType: replies.TypeOf(message)}},
		Added:    []*reminders.Reminder{{Id: &reminders.ReminderID{DueMs: 3700, Number: 2, Relative: true}, Key: "a", Message: message, ExpectedMs: 4000}},
	}} {
		var err error
		if state, err = state.Apply(0, e); err != nil {
			t.Fatal(err)
		}
		var got bytes.Buffer
		if _, err := state.WriteTo(&got); err != nil {
			t.Fatal(err)
		}
		file := fmt.Sprintf("testdata/snapshot-v%d.bin", i+1)
		if want, err := os.ReadFile(file); err != nil || !bytes.Equal(got.Bytes(), inNewestFormat(t, want)) {
			t.Errorf("the snapshot differs from %s: %v", file, err)
		}
		if fixture.Reread(t, state).Digest() != state.Digest() {
			t.Errorf("%s has another digest than its state", file)
		}
	}
}

// The file is stored data: it is never written again.
func TestGoldenSnapshotWithEffects(t *testing.T) {
	message := consensus.Pack(one)
	state, err := replica.State{}.Apply(0, &entry.Entry{
		Id: 1, TimeMs: 3000, Clock: &entry.Clock{ElapsedMs: 1500, WallMs: 3000},
		Added: []*reminders.Reminder{
			{Id: &reminders.ReminderID{DueMs: 9000, Number: 1}, Key: "a", Message: message, Name: "daily", Cron: "@daily"},
			{Id: &reminders.ReminderID{DueMs: 2500, Number: 2, Relative: true}, Key: "a", Message: message, Name: "tick", EveryMs: 1000},
		},
		Effects: []*entry.Change{
			entry.Begin(&epochs.Epoch{Id: 5, Origin: 6, Floor: 100, Previous: 3, PreviousLast: 50}),
			entry.Put(&messages.Pending{Number: 101, Place: messages.Outbox, Key: "a", OtherKind: "k", OtherKey: "b", Message: message, Call: true, Epoch: 5, KindId: 7}),
			entry.Put(&messages.Pending{Number: 102, Place: messages.Inbox, Key: "a", OtherKind: "k", OtherKey: "b", Message: consensus.Pack(&messages.Failure{Message: message, Reason: "r", Text: "t"}), Failures: 1, Error: "e", DueMs: 2500}),
			entry.Put(&messages.Pending{Number: 103, Place: messages.Activities, Key: "a", Message: message, Id: "id", SinceMs: 3000}),
			entry.Put(&messages.Pending{Number: 104, Place: messages.DeadLetters, Key: "a", Message: message, Outgoing: true}),
			entry.Advance(&messages.Stream{Kind: "k", Partition: 1, Epoch: 9, Number: 20}),
			entry.Advance(&messages.Stream{Kind: "k", Partition: 1, Epoch: 3, Number: 40, KindId: 7}),
			entry.Publish(&events.Event{Number: 105, Key: "a", Message: message}),
			entry.Publish(&events.Event{Number: 106, Key: "a", Message: message, TimeMs: 3000, ElapsedMs: 1500}),
			entry.DropEvents(105),
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	state, _ = state.ApplyHold(&backupholds.Hold{Id: 8, ClusterId: "c", Group: "g"})
	var got bytes.Buffer
	if _, err := state.WriteTo(&got); err != nil {
		t.Fatal(err)
	}
	const file = "testdata/snapshot-v3.bin"
	if want, err := os.ReadFile(file); err != nil || !bytes.Equal(got.Bytes(), inNewestFormat(t, want)) {
		t.Errorf("the snapshot differs from %s: %v", file, err)
	}
	if fixture.Reread(t, state).Digest() != state.Digest() {
		t.Errorf("%s has another digest than its state", file)
	}
}

// The file is stored data: it is never written again.
func TestGoldenSnapshotWithItems(t *testing.T) {
	d := fixture.InMemory(t)
	d.WriteItems("gone", fixture.Appending(514, 0))
	d.WriteItems("a\x00", fixture.Appending(2, 3))
	d.WriteItems("b", func(draft *items.Draft) { draft.Put(items.Spec{Name: "tags", Type: "t.Tag"}, "ключ", nil) })
	d.WriteItems("gone", func(draft *items.Draft) { draft.Clear(fixture.Lines.Name) })
	const file = "testdata/snapshot-v4.bin"
	got := fixture.SnapshotBytes(t, *d.State())
	if want, err := os.ReadFile(file); err != nil || !bytes.Equal(got, inNewestFormat(t, want)) {
		t.Errorf("the snapshot differs from %s: %v", file, err)
	}
	if s := fixture.Reread(t, *d.State()); s.Digest() != d.Digest() || !items.Clearing(s.Tx()) {
		t.Errorf("%s has another state", file)
	}
}

// The file is stored data: it is never written again.
func TestGoldenSnapshotWithAShare(t *testing.T) {
	d := fixture.InMemory(t)
	d.WriteItems("a", fixture.Appending(2, 3))
	share := &keymap.Share{Modulus: 4, Partition: 3, Origin: 7, Sweeps: true, Attempt: 2, SealedFor: 9}
	s, err := d.State().Apply(0, &entry.Entry{Id: 5, Base: d.State().Last, Share: share})
	fixture.Must(t, err)
	const file = "testdata/snapshot-v5.bin"
	got := fixture.SnapshotBytes(t, s)
	if want, err := os.ReadFile(file); err != nil || !bytes.Equal(got, inNewestFormat(t, want)) {
		t.Errorf("the snapshot differs from %s: %v", file, err)
	}
	if again := fixture.Reread(t, s); again.Digest() != s.Digest() || !proto.Equal(again.Share, share) {
		t.Errorf("%s has another state", file)
	}
}

// The file is stored data: it is never written again.
func TestGoldenSnapshotWithModuli(t *testing.T) {
	received := &messages.Stream{Kind: "from", Partition: 1, Epoch: 3, Number: 7, Modulus: 2, SenderId: 4}
	changes := []*entry.Change{
		entry.Advance(received),
		entry.Advance(&messages.Stream{Kind: "to", KindId: 5, Epoch: 9, Number: 1, Modulus: 1}),
		entry.Advance(&messages.Stream{Kind: "to", KindId: 5, Epoch: 9, Number: 2, Modulus: 2}),
		entry.Put(&messages.Pending{Number: 3, Place: messages.Inbox, Key: "a", Call: true, CallNumber: 7, Message: consensus.Pack(wrapperspb.Int64(1))}),
	}
	s, err := replica.State{}.Apply(0, &entry.Entry{Id: 5, Clock: &entry.Clock{}, Effects: changes})
	fixture.Must(t, err)
	const file = "testdata/snapshot-v6.bin"
	got := fixture.SnapshotBytes(t, s)
	if want, err := os.ReadFile(file); err != nil || !bytes.Equal(got, inNewestFormat(t, want)) {
		t.Errorf("the snapshot differs from %s: %v", file, err)
	}
	if again := fixture.Reread(t, s); again.Digest() != s.Digest() || !proto.Equal(messages.Received(again.Tx(), 3), received) {
		t.Errorf("%s has another state", file)
	}
}

// The file is stored data: it is never written again.
func TestGoldenSnapshotWithPlainRecords(t *testing.T) {
	d := fixture.InMemory(t)
	d.Commit(&entry.Entry{Id: 5, TimeMs: 3000, Clock: &entry.Clock{ElapsedMs: 1500}, Keys: []*keystates.Key{{Key: "a", State: []byte{8, 1}}}, Records: []*store.Change{
		fixture.Put(fixture.Copied, "rate", "7"), fixture.Put(fixture.Notes, "b", "first"), fixture.Put(fixture.Notes, "a", "second"),
		fixture.Put(fixture.Notes, "ключ", ""), fixture.Put(fixture.Notes, "gone", "third"), fixture.Notes.DeleteOf("gone"),
	}})
	const file = "testdata/snapshot-v7.bin"
	got := fixture.SnapshotBytes(t, *d.State())
	if _, err := os.Stat(file); err != nil && *addGolden {
		fixture.Must(t, os.WriteFile(file, got, 0o600))
	}
	if want, err := os.ReadFile(file); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the snapshot differs from %s: %v", file, err)
	}
	if s := fixture.Reread(t, *d.State()); s.Digest() != d.Digest() || fixture.Indexed(s.Tx()) != "first:b second:a" {
		t.Errorf("%s has another state", file)
	}
}
