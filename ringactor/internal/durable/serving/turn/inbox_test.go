package turn_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/backupholds"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
)

func TestRepairIsReportedOnceAndStreamsResume(t *testing.T) {
	s, first := newSums(t, turn.Partition{}), &epochs.Epoch{Id: 1}
	s.take(&messages.Deliver{Epoch: first}, 1, 2)
	s.take(&messages.Deliver{Epoch: first, Confirmed: &messages.Stream{Epoch: 1, Number: 1}}, 2, 4)
	s.expect(7)

	// This partition had confirmed 8 before it went back in time.
	for range 2 {
		s.take(&messages.Deliver{Epoch: first, Confirmed: &messages.Stream{Epoch: 1, Number: 8}}, 16)
		s.expect(23, "are lost")
	}
	// The sender goes back to number 4, and uses 5 again.
	for range 2 {
		s.take(&messages.Deliver{Epoch: &epochs.Epoch{Id: 3, Previous: 1, PreviousLast: 4}}, 5)
		s.expect(28, "are lost", "undone the turns that sent them")
	}
	// Both are restored from one backup.
	s.take(&messages.Deliver{Epoch: &epochs.Epoch{Id: 5, Previous: 3, PreviousLast: 5}, Confirmed: &messages.Stream{Epoch: 3, Number: 5}}, 6)
	s.expect(34, "are lost", "undone")
}

func TestHoldStopsMessagesAndEntriesInFlight(t *testing.T) {
	s := newSums(t, turn.Partition{})
	hold := func(step backupholds.Hold_Step) bool {
		var held *backupholds.Held
		s.State, held = s.State.ApplyHold(&backupholds.Hold{Id: 9, Step: step})
		return held.GetLasted()
	}
	if hold(backupholds.Hold_STEP_RENEW) || hold(backupholds.Hold_STEP_END) {
		t.Error("a hold that has not begun has lasted")
	}
	inFlight := &entry.Entry{Id: 77, Base: s.State.Last}
	hold(backupholds.Hold_STEP_BEGIN)
	if _, err := s.State.Apply(0, inFlight); err == nil {
		t.Error("an entry from before the hold applies behind it")
	}
	if got := s.take(&messages.Deliver{Epoch: &epochs.Epoch{Id: 1}}, 1); got != 0 {
		t.Errorf("message %d was taken under a hold", got)
	}
	if !hold(backupholds.Hold_STEP_RENEW) || !hold(backupholds.Hold_STEP_END) || hold(backupholds.Hold_STEP_END) {
		t.Error("the hold didn't last from its beginning to its end")
	}
	s.take(&messages.Deliver{Epoch: &epochs.Epoch{Id: 1}}, 1)
	s.expect(1)
}

func TestFullInboxStopsItsStream(t *testing.T) {
	const limit = 1000
	broken := true
	s := newSums(t, turn.Partition{Low: &lowered.Limits{lowered.Inbox: limit}, Handler: func(tn *turn.Turn, state []byte, m proto.Message) ([]byte, proto.Message, error) {
		if _, from := tn.Sender(); broken && from != "" {
			return nil, nil, errors.New("not yet")
		}
		return add(tn, state, m)
	}})
	var position uint64
	for range 3 {
		numbers := make([]uint64, 512)
		for i := range numbers {
			numbers[i] = position + uint64(i) + 1
		}
		position = s.take(&messages.Deliver{Epoch: &epochs.Epoch{Id: 1}}, numbers...)
	}
	if position != limit {
		t.Fatalf("%d messages were taken", position)
	}
	broken = false
	if err := s.Advance(t.Context(), time.Second); err != nil {
		t.Fatal(err)
	}
	s.expect(limit * (limit + 1) / 2)
}

// sent is the last message that a sender has delivered in the last epoch of its history.
type sent struct {
	kindID             uint64
	partition, modulus uint32
	history            []*epochs.Epoch
	number             uint64
}

func TestLossOfASenderIsReportedOnceAcrossItsSplits(t *testing.T) {
	after := func(history []*epochs.Epoch, id, previousLast, floor uint64) []*epochs.Epoch {
		e := &epochs.Epoch{Id: id, Floor: floor}
		if len(history) > 0 {
			e.Previous, e.PreviousLast = history[len(history)-1].GetId(), previousLast
		}
		return append(history[:len(history):len(history)], e)
	}
	whole := after(nil, 1, 0, 0)
	left, right := after(whole, 2, 10, 100), after(whole, 3, 10, 100)
	repaired, backAtTheSplit := after(whole, 4, 5, 200), after(whole, 5, 10, 200)
	first := sent{1, 0, 1, whole, 10}
	for name, c := range map[string]struct {
		deliveries []sent
		reports    int
	}{
		"splits alone":                {[]sent{first, {1, 0, 2, left, 110}, {1, 3, 4, after(right, 6, 100, 200), 210}, {1, 1, 4, after(right, 7, 100, 200), 210}}, 0},
		"a late delivery of a parent": {[]sent{{1, 3, 4, after(right, 6, 100, 200), 210}, {1, 1, 2, right, 100}}, 0},
		"another kind of that name":   {[]sent{first, {2, 0, 1, after(nil, 6, 0, 0), 5}}, 0},
		"forgotten epochs":            {[]sent{first, {1, 0, 4, after(left, 6, 100, 200)[2:], 210}}, 0},
		"a repair that loses nothing": {[]sent{first, {1, 0, 2, left, 110}, {1, 1, 2, backAtTheSplit, 210}}, 0},
		"repaired, then split":        {[]sent{first, {1, 1, 2, after(repaired, 6, 200, 300), 310}}, 1},
		"reported, then split":        {[]sent{first, {1, 0, 1, repaired, 210}, {1, 0, 2, after(repaired, 6, 210, 300), 310}}, 1},
		"back to before the split":    {[]sent{first, {1, 1, 2, right, 110}, {1, 1, 2, backAtTheSplit, 210}, {1, 1, 4, after(backAtTheSplit, 6, 210, 300), 310}}, 1},
		"back to before two splits":   {[]sent{first, {1, 1, 2, right, 110}, {1, 3, 4, backAtTheSplit, 210}}, 1},
		"back to before any message":  {[]sent{first, {1, 0, 1, after(nil, 6, 0, 200), 210}}, 1},
	} {
		s := newSums(t, turn.Partition{})
		for _, d := range c.deliveries {
			s.take(&messages.Deliver{KindId: d.kindID, Partition: d.partition, Modulus: d.modulus, Epoch: d.history[len(d.history)-1], History: d.history}, d.number)
		}
		if got := s.Stuck(); len(got) != c.reports {
			t.Errorf("%s: the dead letters are %q, want %d", name, got, c.reports)
		}
	}
}

func TestAnswerRemovesItsCallFromTheOutbox(t *testing.T) {
	caller, callee := newSums(t, turn.Partition{}), newSums(t, turn.Partition{})
	call := &messages.Pending{Place: messages.Outbox, Key: "a", OtherKind: "callee", OtherKey: "b", Call: true, Message: consensus.Pack(wrapperspb.Int64(1))}
	caller.Commit(func(b *turn.Batch) { b.Post(call) })
	deliver := func(from, to sums, kind string) {
		m := &messages.Deliver{Kind: kind, KindId: 1, Modulus: 1, Epoch: epochs.Present(from.State.Tx())}
		for it := range messages.Outgoing(from.State.Tx(), 0) {
			m.Messages = append(m.Messages, it)
		}
		to.Commit(func(b *turn.Batch) { b.Inbox.Deliver(&turn.Request{}, m) })
	}
	deliver(caller, callee, "caller")
	if deliver(callee, caller, "callee"); keystates.Get(caller.State.Tx(), "a") == nil || messages.Get(caller.State.Tx(), call.GetNumber()) != nil {
		t.Errorf("the caller has the state %q, and %v in its outbox", keystates.Get(caller.State.Tx(), "a"), messages.Get(caller.State.Tx(), call.GetNumber()))
	}
}

func TestAnAnswerThatIsTooLargeLeavesNothingStuck(t *testing.T) {
	for _, test := range []struct{ commands, failures []string }{
		{[]string{"call other huge"}, []string{"too_large"}},
		{[]string{"call other defer", "send other reply-huge"}, []string{"bad_result"}},
		{[]string{"send other huge", "in 0s huge"}, nil}, // these messages have no caller
	} {
		c := newCarts(t)
		for _, command := range test.commands {
			c.ask("k", command)
		}
		if stuck := c.Stuck(); !slices.Equal(c.failures, test.failures) || len(stuck) > 0 {
			t.Errorf("%q: the failures are %q, want %q; stuck are %q", test.commands, c.failures, test.failures, stuck)
		}
	}
}

func TestACalledTransactionWaitsForAKindThatMayBeDeployed(t *testing.T) {
	c := newCarts(t)
	c.AbsentGrace = 30 * time.Second
	c.ask("other", "transact voucher")
	c.pass(c.AbsentGrace - time.Millisecond)
	if len(c.failures) > 0 {
		t.Errorf("it has failed early with %q", c.failures)
	}
	c.pass(c.AbsentGrace)
	if !slices.Equal(c.failures, []string{"no_such_kind"}) {
		t.Errorf("the failures are %q", c.failures)
	}
}
