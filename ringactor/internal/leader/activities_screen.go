package leader

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/crashes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/attempts"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/turn"
)

// maxHeld bounds the activities that a server takes out of their lanes while it looks for suspects.
const maxHeld = 4096

// held has the activities that wait because of a trial: for their own, or for the end of another.
type held struct {
	numbers []uint64
	until   time.Duration
}

func (h *held) isFull() bool { return len(h.numbers) >= maxHeld }

// admit asks the node's guard whether an activity may get an attempt now. If not, it deals with the activity.
func (x *activities) admit(ctx actor.Context, l *lane, it *messages.Pending) (run *crashes.Run, admitted bool) {
	if !x.crashes.Alert() {
		return nil, true
	}
	run, verdict := x.crashes.Begin(crashes.Piece{
		Sort: crashes.Attempt, Kind: x.p.Group.Kind, Key: it.GetKey(), Type: string(it.GetMessage().MessageName()), Content: []byte(it.GetId()),
	})
	switch verdict {
	case crashes.SetAside:
		x.setAside(l, it)
	case crashes.Wait:
		if len(x.held.numbers) == 0 {
			x.held.until = x.env.Boot() + crashes.AskAgain
			x.wakeIn(ctx, crashes.AskAgain)
		}
		x.held.numbers = append(x.held.numbers, it.GetNumber())
	}
	return run, verdict == crashes.Proceed
}

// releaseHeld puts the activities that were held back into their lanes, once it is time to ask again.
func (x *activities) releaseHeld(ctx actor.Context) {
	if len(x.held.numbers) == 0 {
		return
	}
	if left := x.held.until - x.env.Boot(); left > 0 {
		x.wakeIn(ctx, left)
		return
	}
	for _, number := range x.held.numbers {
		x.reschedule(number)
	}
	x.held = held{}
}

// setAside ends an activity with a Failure. Until that is committed, it looks like an attempt under a lease.
func (x *activities) setAside(l *lane, it *messages.Pending) {
	a := &attempt{activity: it, lane: l, ended: true, leaseEnd: x.env.Boot() + attempts.Lease}
	x.open[it.GetNumber()] = a
	l.count(it, 1)
	x.queueOutcome(a, turn.Outcome{Failed: failedCrashed, Final: true})
}
