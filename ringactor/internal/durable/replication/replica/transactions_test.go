package replica_test

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/history"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// lockedState has one record of each sort that transactions and unique values add, with every field set.
func lockedState(t *testing.T) replica.State {
	t.Helper()
	message := &anypb.Any{TypeUrl: "type.googleapis.com/shop.Add", Value: []byte{8, 1}}
	address := unique.Address{Kind: "user", KindID: 7, Index: "email", Value: "a/b"}.String()
	hop := &transactions.Hop{
		Id: transactions.NewID(1000, 5), Phase: transactions.Abort, At: 1, IntentBytes: 3, AnswerBytes: 4, Final: true, Failed: protocol.Superseded,
		Steps:  []*transactions.Step{{Kind: "user", Key: "ann", Place: 1, Answer: message}, {Kind: "user", Key: "bob", Message: message}},
		Claims: []*unique.Change{{Address: address, From: []string{"ann"}, To: "bob", DryRun: true}},
	}
	packed := &anypb.Any{TypeUrl: "type.googleapis.com/rivven.transactions.v1.Hop", Value: records.Encode(hop)}
	outgoing := &messages.Pending{Number: 1, Place: messages.Outbox, Key: "ann", OtherKind: "user", OtherKey: "bob", KindId: 7, Epoch: 3, Message: packed, IsHop: true}
	waiting := &messages.Pending{Number: 2, Place: messages.Inbox, Key: "ann", OtherKey: hop.Name(), Message: packed, LockedOut: true}
	claim := &unique.Claim{Key: "ann", Index: "email", Value: "a/b", Conflict: "taken"}
	reminder := &reminders.Reminder{Id: &reminders.ReminderID{DueMs: 9}, Key: "ann", Message: message}
	intent := &transactions.Intent{
		State: []byte{}, Deleted: true, Answer: message, Items: []*items.Change{{Key: "ann", Collection: "c", Clear: true}},
		Records: []*store.Change{unique.Table.DeleteOf(claim.Position())}, Reminders: []*reminders.Reminder{reminder}, CancelsReminders: true,
		CancelledNames: []string{"n"}, Work: []*transactions.Work{{Pending: waiting, Awaited: &messages.Awaited{Key: "ann"}}},
		Events: []*events.Event{{Key: "ann"}}, Answers: []*messages.Pending{outgoing}, Ids: []*replies.RequestID{{Key: "ann"}}, Replied: []string{"t"},
		Past: &history.PastTurn{Key: "ann"}, OnlyClaims: true,
	}
	fork := new(store.Tx).Fork()
	transactions.Locks.Put(fork, &transactions.Lock{
		Key: "ann", Hop: hop.ForLock(0), Intent: records.Encode(intent), SinceMs: 1, SentMs: 2, SentNumber: 1, InDoubt: true,
		Origin: &transactions.Origin{Answer: transactions.Origin_ANSWER_NONE, Token: "t", Sender: waiting, Reminder: reminder, Claim: claim},
	})
	transactions.Remember(fork, &transactions.Outcome{Id: hop.GetId(), Committed: true}, 1)
	unique.Declarations.Put(fork, &unique.Declaration{Index: "email", Version: 2, Retired: true, Filled: true, SinceMs: 3})
	unique.Set(fork, claim)
	state, err := replica.State{}.Apply(1, &entry.Entry{
		Id: 1, Term: 1, Clock: &entry.Clock{ElapsedMs: 1000}, Effects: []*entry.Change{entry.Put(outgoing), entry.Put(waiting)}, Records: fork.Changes(),
		Keys: []*keystates.Key{{Key: address, State: records.Encode(&unique.Owner{Key: "bob"})}},
	})
	fixture.Must(t, err)
	return state
}

func TestTheRecordsOfTransactionsKeepTheirFormat(t *testing.T) {
	var written bytes.Buffer
	_, err := lockedState(t).WriteTo(&written)
	fixture.Must(t, err)
	golden, err := os.ReadFile("testdata/transactions.snapshot")
	fixture.Must(t, err)
	if !bytes.Equal(written.Bytes(), golden) {
		t.Errorf("the snapshot is now %x", written.Bytes())
	}
	state, err := replica.ReadState(bytes.NewReader(golden))
	fixture.Must(t, err)
	tx := state.Tx()
	if intent := transactions.LockOf(tx, "ann").DecodeIntent(); intent.State == nil || !transactions.IsHop(messages.FirstLockedOut(tx, "ann").GetMessage()) {
		t.Errorf("the intent %v deletes no state, or no prepare waits", intent)
	}
	if got := slices.Collect(unique.Conflicts(tx, "email", "")); !slices.Equal(got, []string{"ann"}) || unique.OwnerIn(keystates.Get(tx, "user/7/email/a/b")) != "bob" {
		t.Errorf("the conflicts are %v, or the value has lost its owner", got)
	}
}

func TestStagesAndMisfitsKeepTheirFormat(t *testing.T) {
	fork := new(store.Tx).Fork()
	for _, stage := range []unique.Stage{unique.Closing, unique.Closed, unique.Releasing, unique.Released, unique.Claiming, unique.Claimed, unique.Checking} {
		unique.Declarations.Put(fork, &unique.Declaration{Index: stage.String(), Version: 2, StateVersion: 3, ValuesId: 4, Stage: stage, Lost: true})
	}
	activity := &messages.Pending{Number: 1, Place: messages.Activities, Key: "ann", Id: "a", Message: &anypb.Any{TypeUrl: "type.googleapis.com/shop.Add"}, Failures: 3, Misfits: 2}
	state, err := replica.State{}.Apply(1, &entry.Entry{
		Id: 1, Term: 1, Clock: &entry.Clock{ElapsedMs: 1000}, Effects: []*entry.Change{entry.Put(activity)}, Records: fork.Changes(),
	})
	fixture.Must(t, err)
	var written bytes.Buffer
	_, err = state.WriteTo(&written)
	fixture.Must(t, err)
	golden, err := os.ReadFile("testdata/programs.snapshot")
	fixture.Must(t, err)
	if !bytes.Equal(written.Bytes(), golden) {
		t.Errorf("the snapshot is now %x", written.Bytes())
	}
	state, err = replica.ReadState(bytes.NewReader(golden))
	fixture.Must(t, err)
	if d, it := unique.Declarations.Get(state.Tx(), unique.Released.String()), messages.Get(state.Tx(), 1); !d.Waits() || it.FailedAttempts() != 1 {
		t.Errorf("got %v and %v", d, it)
	}
}
