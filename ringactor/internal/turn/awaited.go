package turn

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/awaited"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
)

// newWork is a message or an activity that a turn adds.
type newWork struct {
	*messages.Pending
	awaited *awaited.Awaited // nil if it needs none
}

// withOptions gives a message or an activity its options, which may be nil.
func (b *Batch) withOptions(it *messages.Pending, w *work) newWork {
	if w == nil && (!it.GetCall() || !b.hasWork()) {
		return newWork{Pending: it}
	}
	w = cmp.Or(w, &work{})
	it.Name, it.Tenant, it.Id = w.name, w.tenant, cmp.Or(w.id, it.GetId())
	a := &awaited.Awaited{Key: it.GetKey(), Name: w.name, OtherKind: it.GetOtherKind(), OtherKey: it.GetOtherKey(), SinceMs: it.GetSinceMs()}
	if w.timed {
		a.DeadlineMs = b.deadlineIn(w.timeout)
	}
	switch {
	case w.cancelled:
		a.Cancelled, a.DeadlineMs = true, b.deadlineNow()
	case it.GetCall() && w.timed:
		a.Message = it.GetMessage()
	case it.GetCall():
		a.Message = &anypb.Any{TypeUrl: it.GetMessage().GetTypeUrl()}
	case w.name == "" && !w.timed:
		a = nil
	}
	return newWork{it, a}
}

// deadlineIn returns the deadline after a time, rounded up.
func (b *Batch) deadlineIn(d time.Duration) int64 {
	return max(b.nowMs()+max(d-1, 0).Milliseconds()+1, 1)
}

// deadlineNow returns a deadline that has come. 0 would mean none.
func (b *Batch) deadlineNow() int64 { return cmp.Or(b.nowMs(), -1) }

// await stores the record of work that is about to get the next number.
func (b *Batch) await(it newWork) {
	it.awaited.Id = b.nextNumber()
	if it.GetCall() {
		it.Awaited, it.awaited.KindId = it.awaited.GetId(), it.GetKindId()
		b.putCall(it.awaited)
		return
	}
	awaited.Table.Put(b.tx, it.awaited)
}

// stopAwaiting removes the record for a call, its answer or an activity, if there is one.
func (b *Batch) stopAwaiting(position string) {
	awaited.Table.Delete(b.tx, position)
}

// cancelRuns moves the deadlines of the activities that a turn cancels. Their Failures repeat their
// messages, which may not all fit into this entry, so [Batch.Expire] ends them one by one.
func (b *Batch) cancelRuns(turn *Turn, e *changes) {
	for _, name := range turn.cancelledRuns {
		tx := b.fork(e)
		for a := range awaited.Named(tx, turn.key, name) {
			if !a.IsCall() && !a.Lingers() && !a.IsOverdue(b.nowMs()) {
				a.Cancelled, a.DeadlineMs, a.Progress = true, b.deadlineNow(), nil
				awaited.Table.Put(tx, a)
			}
		}
	}
}

// Expire ends the call or the activity at a position with a Failure, if its deadline has come.
func (b *Batch) Expire(r *Request, position string) {
	a := awaited.Table.Get(b.tx, position)
	if !a.IsOverdue(b.nowMs()) {
		return
	}
	b.stopAwaiting(position)
	if !b.base.Share.Owns(a.GetKey()) {
		return // the other half of a split has it
	}
	if a.IsCall() {
		failure := b.inPlaceOfAnswer(a, messages.ReasonTimeout, "no answer has come in time, but the call may still take effect")
		b.giveUpCall(a)
		b.receiveOwn(r, failure)
		return
	}
	if a.Lingers() {
		b.receiveOwn(r, b.messageFor(a, late(a.GetLingering().GetResult())))
		return
	}
	reason, text := messages.ReasonTimeout, "the activity has not finished in time"
	if a.GetCancelled() {
		reason, text = messages.ReasonCancelled, "its key has cancelled the activity"
	}
	if it := messages.Get(b.tx, a.GetId()); it.GetPlace() == messages.Activities {
		b.endActivity(r, it, failureOf(it.GetMessage(), reason, withLastError(text, it)), b.p.Runner.Running(it))
	}
}

// withLastError adds to a text why the attempts of an activity or a message have failed so far.
func withLastError(text string, it *messages.Pending) string {
	switch it.GetFailures() {
	case 0:
		return text
	case 1:
		return fmt.Sprintf("%s; 1 attempt failed: %s", text, it.GetError())
	}
	return fmt.Sprintf("%s; the last of %d attempts failed: %s", text, it.GetFailures(), it.GetError())
}

// inPlaceOfAnswer returns the message with the Failure of a call.
func (b *Batch) inPlaceOfAnswer(a *awaited.Awaited, reason, text string) *messages.Pending {
	return b.messageFor(a, outcomeFor(a, failureOf(a.GetMessage(), reason, text)))
}

// outcomeFor returns an answer or a Failure as the key of a record gets it. a may be nil.
func outcomeFor(a *awaited.Awaited, outcome *anypb.Any) *anypb.Any {
	if a.Lingers() {
		return late(outcome)
	}
	return outcome
}

// messageFor returns a message about the work of a record, to its key.
func (b *Batch) messageFor(a *awaited.Awaited, message *anypb.Any) *messages.Pending {
	return &messages.Pending{
		Place: messages.Inbox, Key: a.GetKey(), OtherKind: a.GetOtherKind(), OtherKey: a.GetOtherKey(), Name: a.GetName(),
		Message: message, SinceMs: b.Entry.TimeMs,
	}
}

// receiveAwaited is [Batch.receive] for a message of another key, which may be the answer to a call.
func (b *Batch) receiveAwaited(r *Request, it *messages.Pending) bool {
	if it.GetCall() || it.GetAwaited() == 0 {
		return b.receive(r, it)
	}
	position := awaited.PositionFor(it)
	switch a := awaited.Table.Get(b.tx, position); {
	case a == nil:
		return true // the key has had a Failure in its place
	case isInquiryReply(it):
		b.takeInquiryReply(r, a, it)
		return true
	case a.Lingers():
		b.stopAwaiting(position)
		b.receiveOwn(r, b.messageFor(a, late(it.GetMessage())))
		return true
	}
	it.Awaited = 0 // from here on it is a message like any other, also as a dead letter
	if !b.receive(r, it) {
		return false
	}
	b.stopAwaiting(position)
	return true
}
