package clientsession

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// script is a call whose attempts and pauses end when the test says so.
type script struct {
	Call
	asked     proto.Message
	answer    func(any, error)
	again     func() // nil unless it pauses
	done      bool
	abandoned bool
}

func propose(s *Sessions) *script {
	x := &script{}
	x.Call = Call{
		Command: &anypb.Any{},
		Ask:     func(message proto.Message, then func(any, error)) { x.asked, x.answer, x.again = message, then, nil },
		Retry: func(again func()) bool {
			x.again = again
			return true
		},
		Done:      func() { x.done = true },
		Abandoned: func() bool { return x.abandoned },
	}
	s.Send(&x.Call)
	return x
}

// open answers the call's request for a session.
func (x *script) open(t *testing.T, id uint64) *script {
	t.Helper()
	if _, ok := x.asked.(*consensus.OpenSession); !ok {
		t.Fatalf("it has asked %v, want a session", x.asked)
	}
	x.answer(&consensus.Session{Id: id}, nil)
	return x
}

func (x *script) expect(t *testing.T, session, sequence uint64) {
	t.Helper()
	proposal, _ := x.asked.(*consensus.Propose)
	if id := proposal.GetId(); id.GetSession() != session || id.GetSequence() != sequence {
		t.Fatalf("it has asked %v, want number %d of session %d", x.asked, sequence, session)
	}
}

// Each answer is judged as that of a first attempt, and after an attempt that got none.
func TestJudge(t *testing.T) {
	type verdict struct {
		done, elsewhere, unsure bool
	}
	failed := func(code consensus.Code, reason string) any { return &consensus.Failed{Code: code, Reason: reason} }
	settled, open := verdict{done: true}, verdict{done: true, unsure: true}
	again, againUnsure := verdict{}, verdict{unsure: true}
	for name, c := range map[string]struct {
		res          any
		err          error
		first, later verdict
	}{
		"applied":       {&consensus.Proposed{}, nil, settled, settled},
		"refused":       {failed(consensus.CodeRefused, "taken"), nil, settled, settled},
		"invalid":       {failed(consensus.CodeInvalid, ""), nil, settled, open},
		"too large":     {failed(consensus.CodeTooLarge, ""), nil, settled, open},
		"over budget":   {failed(consensus.CodeBusy, consensus.ReasonOverBudget), nil, settled, open},
		"result lost":   {failed(consensus.CodeUnknownOutcome, consensus.ReasonResultLost), nil, open, open},
		"expired":       {failed(consensus.CodeSessionExpired, ""), nil, again, open},
		"unknown":       {failed(consensus.CodeUnknownOutcome, ""), nil, againUnsure, againUnsure},
		"no answer":     {nil, actors.ErrTimeout, againUnsure, againUnsure},
		"no replica":    {nil, actors.ErrDeadLetter, again, againUnsure},
		"not leader":    {failed(consensus.CodeNotLeader, ""), nil, again, againUnsure},
		"dropped":       {failed(consensus.CodeDropped, ""), nil, again, againUnsure},
		"busy":          {failed(consensus.CodeBusy, ""), nil, again, againUnsure},
		"no quorum":     {failed(consensus.CodeTimeout, ""), nil, again, againUnsure},
		"shutting down": {failed(consensus.CodeShuttingDown, ""), nil, again, againUnsure},
		"halted":        {failed(consensus.CodeHalted, ""), nil, verdict{elsewhere: true}, verdict{elsewhere: true, unsure: true}},
	} {
		for unsure, want := range map[bool]verdict{false: c.first, true: c.later} {
			var s Sessions
			x := propose(&s).open(t, 1)
			if unsure {
				x.answer(nil, actors.ErrTimeout)
				x.again()
			}
			x.expect(t, 1, 1)
			x.answer(c.res, c.err)
			if got := (verdict{x.done, x.Elsewhere, x.Unsure}); got != want || x.done == (x.again != nil) || (x.Err == nil) != (name == "applied") {
				t.Errorf("%s, unsure before: %v: got %+v and the error %v, want %+v", name, unsure, got, x.Err, want)
			}
			if _, kept := propose(&s).asked.(*consensus.Propose); kept == (name == "expired") {
				t.Errorf("%s, unsure before: %v: the session is kept: %v", name, unsure, kept)
			}
		}
	}
}

// fillWindow returns the first proposal of session 1, after all later ones in its window have finished.
func fillWindow(t *testing.T, s *Sessions) *script {
	t.Helper()
	slow := propose(s).open(t, 1)
	for want := uint64(2); want <= consensus.SessionWindow; want++ {
		quick := propose(s)
		quick.expect(t, 1, want)
		quick.answer(&consensus.Proposed{}, nil)
	}
	return slow
}

func TestSlowProposalStaysInItsWindow(t *testing.T) {
	var s Sessions
	slow := fillWindow(t, &s)
	propose(&s).open(t, 2).expect(t, 2, 1)
	slow.answer(&consensus.Proposed{}, nil)
	propose(&s).expect(t, 1, consensus.SessionWindow+1)
}

func TestProposalsWaitForTheWindowOfASingleSession(t *testing.T) {
	s := Sessions{Single: true}
	slow := fillWindow(t, &s)
	gone, next := propose(&s), propose(&s)
	if gone.asked != nil || next.asked != nil {
		t.Fatalf("they have asked %v and %v", gone.asked, next.asked)
	}
	slow.abandoned, gone.abandoned = true, true
	s.Release(&slow.Call)
	next.expect(t, 1, consensus.SessionWindow+1)
	slow.answer(&consensus.Proposed{}, nil)
	if slow.done || gone.asked != nil {
		t.Errorf("an abandoned call has gone on: done: %v, asked: %v", slow.done, gone.asked)
	}
}

func TestCommandOfAnExpiredSessionGetsAnotherNumber(t *testing.T) {
	var s Sessions
	x := propose(&s).open(t, 1)
	x.answer(consensus.NewFailed(consensus.CodeSessionExpired, "", nil), nil)
	x.again()
	x.open(t, 2).expect(t, 2, 1)
}

func TestSessionThatCannotBeOpenedLeavesNoDoubt(t *testing.T) {
	var s Sessions
	first, second, third := propose(&s), propose(&s), propose(&s)
	first.abandoned = true
	first.answer(nil, actors.ErrTimeout)
	for _, x := range []*script{second, third} {
		if x.asked != nil || x.again == nil || x.Unsure || !x.LacksSession() {
			t.Fatalf("a call that has waited for the session: %+v", x)
		}
		x.again()
	}
	second.open(t, 1).expect(t, 1, 1)
	third.expect(t, 1, 2)
}
