package leader

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/activityrunner"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// strays bounds the attempts that may be running although the server doesn't know them: attempts that an earlier leader
// started before it was cut off, and attempts whose lease has lapsed. A workflow's compensation has to wait for them.
type strays struct {
	last  uint64        // unknown attempts belong to activities up to this number
	since time.Duration // unknown attempts began before this time, on Env.Boot
}

// suspectAll assumes that any existing activity may still be running elsewhere. It is called when the server takes over
// keys, and a handover may narrow the assumption later.
func (x *activities) suspectAll() {
	x.strays = &strays{epochs.Last.Get(x.head.Tx()), x.env.Boot()}
}

// loseTrack notes that an attempt on another node may still be running, although the server has stopped counting it.
func (x *activities) loseTrack(number uint64) {
	if x.strays != nil {
		x.strays = &strays{max(x.strays.last, number), x.env.Boot()}
	}
}

func (x *activities) straysToHandOver() *protocol.Strays {
	if x.strays == nil {
		return nil
	}
	return &protocol.Strays{Last: x.strays.last, AgeMs: (x.env.Boot() - x.strays.since).Milliseconds()}
}

func (x *activities) takeStrays(m *protocol.Strays) {
	if m != nil {
		x.strays = &strays{m.GetLast(), x.env.Boot() - time.Duration(m.GetAgeMs())*time.Millisecond}
	}
}

// Running returns an activity's current attempt, and how much longer that attempt or any unknown one may still run. It
// implements turn.Attempts.
func (x *activities) Running(it *messages.Pending) (r turn.Running) {
	now, longest := x.env.Boot(), activityrunner.Longest(x.p.Settings.ActivityFor(it).Timeout)
	if it.GetNumber() <= x.strays.last {
		r.StraysLeft = max(x.strays.since+longest-now, 0)
	}
	switch a := x.open[it.GetNumber()]; {
	case a == nil || a.returned || a.activity.GetFailures() != it.GetFailures(): // its outcome has been evaluated
	case a.running != nil:
		r.Attempt, r.Left = a.id, a.running.Overdue-now
	default:
		r.Attempt, r.Left = a.id, longest
	}
	return r
}
