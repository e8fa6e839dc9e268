package clientsession

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// Each answer is judged as that of a first attempt, and after an attempt that got none.
func TestJudge(t *testing.T) {
	type verdict struct {
		next   Next
		unsure bool
	}
	failed := func(code consensus.Code, reason string) any { return &consensus.Failed{Code: code, Reason: reason} }
	settled, open := verdict{Finish, false}, verdict{Finish, true}
	again, againUnsure := verdict{Retry, false}, verdict{Retry, true}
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
		"expired":       {failed(consensus.CodeSessionExpired, ""), nil, verdict{Renumber, false}, open},
		"unknown":       {failed(consensus.CodeUnknownOutcome, ""), nil, againUnsure, againUnsure},
		"no answer":     {nil, actors.ErrTimeout, againUnsure, againUnsure},
		"no replica":    {nil, actors.ErrDeadLetter, again, againUnsure},
		"not leader":    {failed(consensus.CodeNotLeader, ""), nil, again, againUnsure},
		"dropped":       {failed(consensus.CodeDropped, ""), nil, again, againUnsure},
		"busy":          {failed(consensus.CodeBusy, ""), nil, again, againUnsure},
		"no quorum":     {failed(consensus.CodeTimeout, ""), nil, again, againUnsure},
		"shutting down": {failed(consensus.CodeShuttingDown, ""), nil, again, againUnsure},
		"halted":        {failed(consensus.CodeHalted, ""), nil, verdict{Elsewhere, false}, verdict{Elsewhere, true}},
	} {
		for unsure, want := range map[bool]verdict{false: c.first, true: c.later} {
			var p Pool
			p.Add(1)
			r := Request{Unsure: unsure}
			p.Number(&r, nil)
			next, err := r.Judge(c.res, c.err)
			if got := (verdict{next, r.Unsure}); got != want || (err == nil) != (name == "applied") {
				t.Errorf("%s, unsure before: %v: got %+v and the error %v, want %+v", name, unsure, got, err, want)
			}
			if kept := p.Len() == 1; kept == (name == "expired") {
				t.Errorf("%s, unsure before: %v: the session is kept: %v", name, unsure, kept)
			}
		}
	}
}

func TestSlowProposalStaysInItsWindow(t *testing.T) {
	var p Pool
	p.Add(1)
	var slow, quick Request
	p.Number(&slow, nil)
	for want := uint64(2); want <= consensus.SessionWindow; want++ {
		if got := p.Number(&quick, nil).GetId().GetSequence(); got != want {
			t.Fatalf("got the number %d, want %d", got, want)
		}
		quick.Release()
	}
	if proposal := p.Number(&quick, nil); proposal != nil {
		t.Fatalf("%v would make the group forget the first result", proposal)
	}
	p.Add(2)
	if id := p.Number(&quick, nil).GetId(); id.GetSession() != 2 || id.GetSequence() != 1 {
		t.Fatalf("with a second session: %v", id)
	}
	slow.Release()
	if id := p.Number(&slow, nil).GetId(); id.GetSession() != 1 || id.GetSequence() != consensus.SessionWindow+1 {
		t.Fatalf("after the slow proposal has finished: %v", id)
	}
}
