package turn

import (
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Giving work up doesn't end it: a call that has timed out is still delivered, and an attempt may ignore its
// context. A workflow must neither repeat such work nor undo it too early. So its run gets the Failure at once,
// as any key does, but the record of the work lingers. The run gets a messages.Late when the call has had its
// turn, and when the attempts have returned or are past their timeout.

func late(outcome *anypb.Any) *anypb.Any { return consensus.Pack(&messages.Late{Outcome: outcome}) }

func isLate(it *messages.Pending) bool { return it.GetMessage().MessageIs((*messages.Late)(nil)) }

// giveUpCall stops waiting for the answer to a call. For a workflow, the call's record stays ("lingers"), and the
// receiver is asked what has become of the call. If the record already lingers, it is removed.
func (ow *openWork) giveUpCall(a *messages.Awaited) {
	if !ow.hasRuns() || a.Lingers() {
		ow.stopAwaiting(a.Position())
		return
	}
	a.Lingering, a.DeadlineMs, a.Message = &messages.Lingering{}, 0, &anypb.Any{TypeUrl: a.GetMessage().GetTypeUrl()}
	ow.inquire(a)
}

// linger keeps a record of a workflow's activity that has been removed while attempts may still be running, so that the
// run can be told when they have stopped.
func (ow *openWork) linger(it *messages.Pending, running Running) {
	left := max(running.Left, running.StraysLeft)
	if left <= 0 || !ow.hasRuns() {
		return
	}
	l := &messages.Lingering{Attempt: running.Attempt}
	if running.StraysLeft > 0 {
		l.StraysMs = ow.deadlineIn(running.StraysLeft)
	}
	messages.AwaitedTable.Put(ow.tx, &messages.Awaited{Key: it.GetKey(), Name: it.GetName(), Id: it.GetNumber(), SinceMs: it.GetSinceMs(), DeadlineMs: ow.deadlineIn(left), Lingering: l})
}

// NoteLateReturn records that an attempt has returned after a workflow gave its activity up. m comes from
// [Attempt.LateReport]. It does nothing unless [openWork.linger] has kept a record of the activity.
func (ow *openWork) NoteLateReturn(key string, m *protocol.Report) {
	a := messages.AwaitedFor(ow.tx, &messages.Pending{Place: messages.Activities, Key: key, Name: m.GetLate().GetName(), Number: m.GetOf().GetActivity()})
	if !a.Lingers() || a.IsCall() {
		return
	}
	if result := m.GetLate().GetResult(); result != nil {
		a.Lingering.Result = result
	}
	if a.GetLingering().GetAttempt() == m.GetOf().GetAttempt() {
		a.DeadlineMs = max(a.GetLingering().GetStraysMs(), 1)
	}
	messages.AwaitedTable.Put(ow.tx, a)
}

// wakeRun gives a workflow's run a turn after an operator has removed some of its work, so that the run notices the loss.
func (ow *openWork) wakeRun(key string) {
	if !ow.hasRuns() || key == "" {
		return
	}
	it := &messages.Pending{
		Place: messages.Inbox, Key: key, OtherKind: ow.p.Group.Kind, OtherKey: key, SinceMs: ow.Entry.TimeMs,
		Message: settings.Named(ow.p.Settings.Workflow.Resume, []byte("{}")),
	}
	if messages.FirstInInbox(ow.tx, it) == nil {
		ow.inbox.enqueue(it)
	}
}

func (ow *openWork) isResume(it *messages.Pending) bool {
	return ow.hasRuns() && it.GetMessage().MessageName() == ow.p.Settings.Workflow.Resume
}

// isOutcome reports whether a message brings a key the answer, the result or the Failure of a call or an activity with a name.
func isOutcome(it *messages.Pending) bool {
	return it.GetName() != "" && !it.GetCall() && !it.GetOutgoing() && (it.GetPlace() == messages.Inbox || it.GetPlace() == messages.DeadLetters)
}
