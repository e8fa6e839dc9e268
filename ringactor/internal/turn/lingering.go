package turn

import (
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/awaited"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/settings"
)

// Giving work up doesn't end it: a call that has timed out is still delivered, and an attempt may ignore its
// context. A workflow must neither repeat such work nor undo it too early. So its run gets the Failure at once,
// as any key does, but the record of the work lingers. The run gets a messages.Late when the call has had its
// turn, and when the attempts have returned or are past their timeout.

func (b *Batch) hasLevelRuns() bool { return b.level >= entry.LevelRuns }

// hasRuns reports whether the keys are the runs of a workflow, and all nodes know the rules for those.
func (b *Batch) hasRuns() bool { return b.hasLevelRuns() && b.p.Settings.Workflow.Is() }

func late(outcome *anypb.Any) *anypb.Any { return consensus.Pack(&messages.Late{Outcome: outcome}) }

func isLate(it *messages.Pending) bool { return it.GetMessage().MessageIs((*messages.Late)(nil)) }

// giveUpCall stops waiting for the answer to a call. A call that already lingers is forgotten.
func (b *Batch) giveUpCall(a *awaited.Awaited) {
	if !b.hasRuns() || a.Lingers() {
		b.stopAwaiting(a.Position())
		return
	}
	a.Lingering, a.DeadlineMs, a.Message = &awaited.Lingering{}, 0, &anypb.Any{TypeUrl: a.GetMessage().GetTypeUrl()}
	b.inquire(a)
}

// linger leaves a record of an activity that has been removed, if attempts may go on.
func (b *Batch) linger(it *messages.Pending, running Running) {
	left := max(running.Left, running.StraysLeft)
	if left <= 0 || !b.hasRuns() {
		return
	}
	l := &awaited.Lingering{Attempt: running.Attempt}
	if running.StraysLeft > 0 {
		l.StraysMs = b.deadlineIn(running.StraysLeft)
	}
	awaited.Table.Put(b.tx, &awaited.Awaited{Key: it.GetKey(), Name: it.GetName(), Id: it.GetNumber(), SinceMs: it.GetSinceMs(), DeadlineMs: b.deadlineIn(left), Lingering: l})
}

// NoteLateReturn takes the result of [Attempt.LateReport]. It does nothing unless the activity lingers.
func (b *Batch) NoteLateReturn(key string, m *protocol.Report) {
	a := awaited.For(b.tx, &messages.Pending{Place: messages.Activities, Key: key, Name: m.GetLate().GetName(), Number: m.GetOf().GetActivity()})
	if !a.Lingers() || a.IsCall() {
		return
	}
	if result := m.GetLate().GetResult(); result != nil {
		a.Lingering.Result = result
	}
	if a.GetLingering().GetAttempt() == m.GetOf().GetAttempt() {
		a.DeadlineMs = max(a.GetLingering().GetStraysMs(), 1)
	}
	awaited.Table.Put(b.tx, a)
}

// wakeRun gives a run a turn after an operator has removed some of its work, so that it can report that.
func (b *Batch) wakeRun(key string) {
	if !b.hasRuns() || key == "" {
		return
	}
	it := &messages.Pending{
		Place: messages.Inbox, Key: key, OtherKind: b.p.Group.Kind, OtherKey: key, SinceMs: b.Entry.TimeMs,
		Message: settings.Named(b.p.Settings.Workflow.Resume, []byte("{}")),
	}
	if messages.FirstInInbox(b.tx, it) == nil {
		b.enqueue(it)
	}
}

func (b *Batch) isResume(it *messages.Pending) bool {
	return b.hasRuns() && it.GetMessage().MessageName() == b.p.Settings.Workflow.Resume
}

// isOutcome reports whether a message to a key is the outcome of named work.
func isOutcome(it *messages.Pending) bool {
	return it.GetName() != "" && !it.GetCall() && !it.GetOutgoing() && (it.GetPlace() == messages.Inbox || it.GetPlace() == messages.DeadLetters)
}
