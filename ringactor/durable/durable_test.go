package durable_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

var add durable.Handler = fixture.Add[*durable.Turn]

func firstEntry() *durable.Entry {
	return &durable.Entry{
		Id: 7, Term: 2,
		Keys:  []*durable.Key{{Key: "a", State: []byte("x")}, {Key: "b", State: []byte("y")}},
		Added: []*reminders.Reminder{{Id: &reminders.ReminderID{Number: 1}, Key: "a"}, {Id: &reminders.ReminderID{Number: 2}, Key: "c"}},
		Items: []*items.Change{{Key: "a", Collection: "tags", Writes: []*items.Write{{Name: []byte("n"), Value: []byte("v")}}}},
	}
}

func wantFirstEntry(t *testing.T, s durable.State) {
	t.Helper()
	got := fmt.Sprintf("%d %d %s %s %d %d %s", s.Last(), s.Len(), s.Get("a"), maps.Collect(s.Keys("b")), s.Reminders(), s.RemindersOf("a"), maps.Collect(s.Items("a", "tags")))
	if want := "7 2 x map[b:y] 2 1 map[n:v]"; got != want {
		t.Errorf("the state has %s, want %s", got, want)
	}
}

func TestStateIsAValue(t *testing.T) {
	var empty durable.State
	s, err := empty.Apply(2, firstEntry())
	fixture.Must(t, err)
	wantFirstEntry(t, s)
	if empty.Len() != 0 || empty.Digest() == s.Digest() {
		t.Error("Apply has changed the state before it")
	}
	var refusal *consensus.Refusal
	same, err := s.Apply(2, firstEntry())
	if !errors.As(err, &refusal) || refusal.Reason != durable.ReasonStale || same.Digest() != s.Digest() {
		t.Errorf("an entry applies twice: %v", err)
	}
}

func TestReplicaShowsWhatItsMachineHas(t *testing.T) {
	var r, other durable.Replica
	machine := r.NewMachine()
	_, err := machine.Apply(consensus.Entry{Term: 2, Command: firstEntry()})
	fixture.Must(t, err)
	wantFirstEntry(t, r.State())

	snapshot, err := machine.Snapshot()
	fixture.Must(t, err)
	if s, ok := snapshot.(durable.State); !ok || s.Digest() != r.State().Digest() {
		t.Fatalf("the snapshot is a %T, want the replica's durable.State", snapshot)
	}
	var written bytes.Buffer
	_, err = snapshot.WriteTo(&written)
	fixture.Must(t, err)
	read, err := durable.ReadState(bytes.NewReader(written.Bytes()))
	fixture.Must(t, err)
	wantFirstEntry(t, read)
	fixture.Must(t, other.NewMachine().Restore(bytes.NewReader(written.Bytes())))
	wantFirstEntry(t, other.State())
	if _, err := durable.ReadState(bytes.NewReader(written.Bytes()[:written.Len()-1])); err == nil {
		t.Error("a snapshot without its last byte is read")
	}
}

func TestCheckTakesEntriesAndHolds(t *testing.T) {
	for command, valid := range map[proto.Message]bool{
		firstEntry(): true, &durable.Hold{Id: 1}: true, &durable.Entry{}: false, &durable.Hold{}: false, &durable.GetInfo{}: false,
	} {
		if err := durable.Check(command); (err == nil) != valid {
			t.Errorf("%T %v: %v", command, command, err)
		}
	}
}

func TestLocalHasTheDefaultsOfAServer(t *testing.T) {
	l := durable.NewLocal(time.UnixMilli(1000), []durable.Config{{Group: partition.Group{Kind: "sum"}, Handler: add}})
	l.Request("sum", "k", consensus.Pack(wrapperspb.String("remind")), nil) // it adds 100
	for _, c := range []struct {
		after time.Duration
		want  int64
	}{{0, 1}, {durable.IDRetention, 1}, {time.Millisecond, 102}} {
		fixture.Must(t, l.Advance(t.Context(), c.after))
		if got := fixture.AnswerOf(t, l.Request("sum", "k", consensus.Pack(wrapperspb.Int64(1)), []byte("id"))); got != c.want {
			t.Errorf("%v later the id is answered with %d, want %d", c.after, got, c.want)
		}
	}
}

func TestNewTurnRecordsWhatAHandlerDoes(t *testing.T) {
	now := time.UnixMilli(1000)
	turn := durable.NewTurn("k", now)
	_, _, err := add(turn, nil, wrapperspb.String("remind"))
	fixture.Must(t, err)
	fixture.Appending(2, 1)(durable.ItemsOf(turn))
	if set := turn.Reminders(); turn.Key() != "k" || len(set) != 1 || !set[0].At.Equal(now.Add(time.Second)) || durable.ItemsOf(turn).Len(fixture.Lines.Name) != 2 {
		t.Errorf("the turn of key %q has the reminders %v", turn.Key(), set)
	}
	if turn.Delete(); !turn.Deleted() || len(turn.Reminders())+durable.ItemsOf(turn).Len(fixture.Lines.Name) != 0 {
		t.Error("reminders or items are left after Delete")
	}
}

// Logs and other nodes know a message by its name, wherever its Go type is declared.
func TestMessagesKeepTheirTypeURLs(t *testing.T) {
	for name, m := range map[string]proto.Message{
		"Answer": &replies.Answer{}, "Answered": &replies.Answered{}, "Clock": &entry.Clock{}, "Entry": &durable.Entry{},
		"GetInfo": &durable.GetInfo{}, "Held": &durable.Held{}, "Hold": &durable.Hold{}, "Info": &durable.Info{}, "Key": &durable.Key{},
		"Redirect": &protocol.Redirect{}, "Reminder": &reminders.Reminder{}, "ReminderID": &reminders.ReminderID{},
		"Replies": &protocol.Replies{}, "Reply": &protocol.Reply{}, "Request": &protocol.Request{}, "RequestID": &durable.RequestID{},
		"Requests": &protocol.Requests{}, "Session": &replies.Session{}, "SnapshotEnd": &replica.SnapshotEnd{},
	} {
		if got, want := consensus.Pack(m).GetTypeUrl(), "type.googleapis.com/rivven.durable.v1."+name; got != want {
			t.Errorf("%T has the type URL %s, want %s", m, got, want)
		}
	}
}
