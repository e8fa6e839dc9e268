package leader

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/activityrunner"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
)

// maxHeld limits how many due activities a server holds back while the node looks for the cause of a crash.
const maxHeld = 4096

// admit asks the node's crash guard whether an activity may get an attempt now. If not, it delays the
// activity or sets it aside.
func (x *activities) admit(ctx actor.Context, l *lane, it *messages.Pending) (run *crashes.Run, admitted bool) {
	if !x.crashes.Alert() {
		return nil, true
	}
	run, verdict := x.crashes.Begin(crashes.Piece{
		Sort: crashes.Attempt, Kind: x.p.Group.Kind, Key: it.GetKey(), Type: string(it.GetMessage().MessageName()), Content: []byte(it.GetId()),
		Failures: it.GetFailures(),
	})
	switch verdict {
	case crashes.Suspected:
		x.setAside(l, it)
	case crashes.Wait:
		x.held.add(x.shared, it.GetNumber(), crashes.AskAgain)
		x.wakeIn(ctx, crashes.AskAgain)
	}
	return run, verdict == crashes.Proceed
}

// setAside stops running an activity that is suspected of crashing processes, until an operator decides. A placeholder
// attempt keeps it from starting before that is committed.
func (x *activities) setAside(l *lane, it *messages.Pending) {
	a := &attempt{activity: it, lane: l, ended: true, returned: true, leaseEnd: x.env.Boot() + activityrunner.Lease}
	x.open[it.GetNumber()] = a
	l.count(it, 1)
	x.queueOutcome(a, turn.Outcome{Failed: failedSuspected, SetAside: true})
}
