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
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/history"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/pauses"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

// pausedState has pauses, work that is held, and a history, with every field set.
func pausedState(t *testing.T) replica.State {
	message := &anypb.Any{TypeUrl: "type.googleapis.com/shop.Reserve", Value: []byte{8, 1}}
	fork := new(store.Tx).Fork()
	pauses.Table.Put(fork, &pauses.Pause{SinceMs: 1})
	pauses.Table.Put(fork, &pauses.Pause{Key: "stock", SinceMs: 2, ForPurge: true})
	history.Add(fork, &history.PastTurn{
		Key: "stock", TimeMs: 3, ElapsedMs: 900, Trigger: "call", SenderKind: "order", SenderKey: "o-1", Name: "line-3",
		Message: history.ExcerptOf(message), Answer: history.ExcerptOf(message), Deferred: true, ChangedState: true, ChangedItems: true,
		Effects: []*history.TurnEffect{{Action: "send", TypeUrl: message.TypeUrl, Kind: "order", Key: "o-2", Name: "n"}}, EffectCount: 17,
	}, 1)
	state, err := replica.State{}.Apply(1, &entry.Entry{
		Id: 1, Term: 1, Clock: &entry.Clock{ElapsedMs: 1000}, Records: fork.Changes(),
		Effects: []*entry.Change{entry.Put(&messages.Pending{Number: 7, Place: messages.Inbox, Key: "stock", Message: message, Held: true, FirstNumber: 4})},
		Added:   []*reminders.Reminder{{Id: &reminders.ReminderID{DueMs: reminders.HeldMs, Number: 2}, Key: "stock", Message: message, FirstNumber: 1, HeldDueMs: 500}},
	})
	fixture.Must(t, err)
	return state
}

func TestPausesAndHistoriesKeepTheirFormat(t *testing.T) {
	var written bytes.Buffer
	_, err := pausedState(t).WriteTo(&written)
	fixture.Must(t, err)
	golden, err := os.ReadFile("testdata/paused.snapshot")
	fixture.Must(t, err)
	if !bytes.Equal(written.Bytes(), golden) {
		t.Errorf("the snapshot is now %x", written.Bytes())
	}
	state, err := replica.ReadState(bytes.NewReader(golden))
	fixture.Must(t, err)
	tx := state.Tx()
	if !pauses.Of(tx, "stock").GetForPurge() || pauses.Of(tx, "other").GetSinceMs() != 1 {
		t.Errorf("the pauses are %v and %v", pauses.Of(tx, "stock"), pauses.Of(tx, "other"))
	}
	held, due := slices.Collect(messages.Held(tx, 0)), slices.Collect(reminders.Held(tx, false, 0))
	if !slices.Equal(held, []uint64{7}) || len(due) != 1 || reminders.WallMs(due[0]) != 500 {
		t.Errorf("held are the messages %v and the reminders %v", held, due)
	}
	if old := slices.Collect(history.Until(tx, 900)); len(old) != 1 || history.Table.Get(tx, old[0]).GetSenderKey() != "o-1" {
		t.Errorf("the history has %q", old)
	}
}
