package clientsession

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

type unstoppable struct{}

func (unstoppable) Stop() bool { return false }

func TestWhichLateAnswersCount(t *testing.T) {
	first := &consensus.Propose{Id: &consensus.ProposalID{Session: 1}}
	for name, c := range map[string]struct {
		second proto.Message
		late   any
		counts bool
	}{
		"a success":       {first, &consensus.Proposed{}, true},
		"a refusal":       {first, &consensus.Failed{Code: consensus.CodeRefused}, true},
		"no effect":       {first, &consensus.Failed{Code: consensus.CodeDropped}, false},
		"another message": {&consensus.OpenSession{}, &consensus.Proposed{}, false},
	} {
		for _, inPause := range []bool{false, true} {
			var requests []func(any, error)
			var timer func()
			var got []any
			note := func(res any, _ error) { got = append(got, res) }
			a := Attempts{
				Request: func(_ proto.Message, then func(any, error)) { requests = append(requests, then) },
				After: func(_ time.Duration, run func()) actors.Timer {
					timer = run
					return unstoppable{}
				},
			}
			a.Ask(first, note)
			timer()
			if inPause {
				requests[0](c.late, nil)
				a.Ask(c.second, note)
			} else {
				a.Ask(c.second, note)
				requests[0](c.late, nil)
			}
			timer()
			if len(got) != 2 || got[0] != nil || (got[1] == c.late) != c.counts {
				t.Errorf("%s, in the pause: %v: the attempts have ended with %v", name, inPause, got)
			}
		}
	}
}
