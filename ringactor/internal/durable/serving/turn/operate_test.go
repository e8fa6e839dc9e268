package turn_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/history"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/pauses"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func TestPausedKeysAreLimitedAndListed(t *testing.T) {
	s := newSums(t, turn.Partition{})
	s.Commit(func(b *turn.Batch) {
		for i := range pauses.Max {
			_, err := b.SetPause(&protocol.SetPause{Key: fmt.Sprintf("%05d", i), Paused: true})
			fixture.Must(t, err)
		}
	})
	if _, err := s.Serve(testGroup.Kind, &protocol.SetPause{Key: "k", Paused: true}); !errors.Is(err, partition.ErrBusy) {
		t.Errorf("one more: %v", err)
	}
	s.expect(0)
	if set := serve[*protocol.PauseSet](s, &protocol.SetPause{Paused: true}); !set.GetChanged() {
		t.Errorf("the whole kind: %v", set)
	}
	for after, want := range map[string]string{"": "00000", "00007": "00008"} {
		if list := serve[*protocol.PauseList](s, &protocol.ListPauses{After: after, Limit: 1}); len(list.Pauses) != 1 || list.Pauses[0].Key != want || !list.More {
			t.Errorf("after %q: %v", after, list)
		}
	}
}

func TestAMessageOfAPausedKeyIsNotGivenUpForLackOfRoom(t *testing.T) {
	s := newSums(t, turn.Partition{})
	it := &messages.Pending{Place: messages.Inbox, Key: "k", OtherKind: "other", OtherKey: "from", Message: consensus.Pack(one), NeedsRoom: true}
	s.Commit(func(b *turn.Batch) { b.Enqueue(it) })
	serve[*protocol.PauseSet](s, &protocol.SetPause{Key: "k", Paused: true})
	s.Commit(func(b *turn.Batch) { b.Inbox.GiveUpWaiting(&turn.Request{Key: "k"}, it.GetNumber()) })
	serve[*protocol.PauseSet](s, &protocol.SetPause{Key: "k"})
	s.Commit(func(b *turn.Batch) { turn.Release{}.Step(b, &turn.Request{}) })
	fixture.Must(t, s.Advance(t.Context(), 0))
	s.expect(1)
}

func TestTheStepsOfAPurgeFitIntoEntries(t *testing.T) {
	s := newSums(t, turn.Partition{})
	if _, err := s.Serve(testGroup.Kind, &protocol.Purge{Key: "k"}); !errors.Is(err, partition.ErrRefused) {
		t.Errorf("without a pause: %v", err)
	}
	serve[*protocol.PauseSet](s, &protocol.SetPause{Key: "k", Paused: true})
	const calls = 8
	large := consensus.Pack(wrapperspb.String(strings.Repeat("x", protocol.MaxMessage-16)))
	for range calls {
		s.Commit(func(b *turn.Batch) {
			b.Enqueue(&messages.Pending{Place: messages.Inbox, Key: "k", OtherKind: "other", OtherKey: "from", Message: large, Call: true, CallNumber: 1})
		})
	}
	var removed uint32
	for request := (&protocol.Purge{Key: "k"}); request != nil; {
		s.Commit(func(b *turn.Batch) {
			stepped, err := b.Purge(&turn.Request{}, request)
			if size := proto.Size(b.Entry); err != nil || size > turn.MaxTurnBytes {
				t.Fatalf("an entry of %d bytes: %v", size, err)
			}
			removed += stepped.GetRemoved()[messages.IndexOfPlace("inbox")]
			if request.From = stepped.GetNext(); request.From == nil {
				request = nil
			}
		})
	}
	if failures := messages.UsageOf(s.State.Tx(), messages.Outbox).Count; removed != calls || failures != calls {
		t.Errorf("%d calls are removed, and %d callers are told", removed, failures)
	}
}

func TestAPurgeRemovesTheCopyThatASplitHasLeftInAnOutbox(t *testing.T) {
	s := newSums(t, turn.Partition{})
	s.Commit(func(b *turn.Batch) {
		for _, key := range []string{"k", "spared"} {
			b.Post(&messages.Pending{Place: messages.Outbox, Key: key, OtherKind: "other", OtherKey: "to", Message: consensus.Pack(one)})
		}
		b.SetShare(&keymap.Share{Modulus: 2, Partition: 1 - keymap.PartitionOf("k", 2)})
	})
	s.Commit(func(b *turn.Batch) {
		if stepped, err := b.Purge(&turn.Request{}, &protocol.Purge{Key: "k"}); err != nil || stepped.GetRemoved()[0] != 0 {
			t.Errorf("%v, %v: the key's own partition counts it", stepped, err)
		}
	})
	for it := range messages.Outgoing(s.State.Tx(), 0) {
		if it.GetKey() != "spared" {
			t.Errorf("%v is left", it)
		}
	}
}

// fullBudget admits no growth.
type fullBudget struct{ consensus.Budget }

func (fullBudget) Admit(uint64) error { return errors.New("full") }

func TestAHistoryNeverKeepsATurnOrADeletionFromWorking(t *testing.T) {
	s := newSums(t, turn.Partition{Settings: settings.Settings{History: settings.History{Turns: 3, Time: time.Hour}}})
	s.take(&messages.Deliver{}, 1, 2)
	s.Commit(func(b *turn.Batch) {
		b.SetBudget(fullBudget{})
		if failed := b.Call(&turn.Request{Key: "k", Message: consensus.Pack(one)}); failed != nil || history.Table.Len(b.Tx()) != 2 {
			t.Errorf("at the budget: %v with %d turns", failed, history.Table.Len(b.Tx()))
		}
		if err := b.DeleteKey("k"); err != nil || history.Table.Len(b.Tx()) != 0 {
			t.Errorf("after the deletion: %v with %d turns", err, history.Table.Len(b.Tx()))
		}
	})
}
