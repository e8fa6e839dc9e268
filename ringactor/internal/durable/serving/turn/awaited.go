package turn

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
)

// openWork adds the messages, calls and activities that turns start. It follows each call and activity until its key
// has received exactly one outcome: the answer, the result, or a Failure.
type openWork struct {
	*builder
	outbox *outbox
	writer *writer
	inbox  *inbox

	// Released lists the numbers of the activities whose running attempt, if there is one, no longer counts.
	Released []uint64
}

// deadlineIn returns the deadline that is d from now, in milliseconds of the partition's elapsed time, rounded up.
func (ow *openWork) deadlineIn(d time.Duration) int64 {
	return max(ow.nowMs()+max(d-1, 0).Milliseconds()+1, 1)
}

// deadlineNow returns a deadline that is already reached. It avoids 0, which means "no deadline".
func (ow *openWork) deadlineNow() int64 { return cmp.Or(ow.nowMs(), -1) }

// await stores the record that tracks a call or an activity. The work must be added next, because the record takes the
// number that the work is about to get.
func (ow *openWork) await(it newWork) {
	it.awaited.Id = ow.nextNumber()
	if it.GetCall() {
		it.Awaited, it.awaited.KindId = it.awaited.GetId(), it.GetKindId()
		ow.putCall(it.awaited)
		return
	}
	messages.AwaitedTable.Put(ow.tx, it.awaited)
}

// stopAwaiting removes the record that tracks a call or an activity, given its position in messages.AwaitedTable. The record
// need not exist.
func (ow *openWork) stopAwaiting(position string) {
	messages.AwaitedTable.Delete(ow.tx, position)
}

// cancelRuns sets the deadlines of the activities that a turn cancels to now. [openWork.Expire] then fails them one by
// one, because each Failure contains its activity's input, and they may not all fit into this entry.
func (ow *openWork) cancelRuns(turn *Turn, e *changes) {
	for _, name := range turn.cancelledRuns {
		tx := ow.fork(e)
		for a := range messages.AwaitedByName(tx, turn.key, name) {
			if !a.IsCall() && !a.Lingers() && !a.IsOverdue(ow.nowMs()) {
				a.Cancelled, a.DeadlineMs, a.Progress = true, ow.deadlineNow(), nil
				messages.AwaitedTable.Put(tx, a)
			}
		}
	}
}

// Expire gives a key a Failure for a call or an activity whose deadline has passed. position names the work's record in
// messages.AwaitedTable. If a workflow has already had that Failure, it gets a messages.Late instead.
func (ow *openWork) Expire(r *Request, position string) {
	a := messages.AwaitedTable.Get(ow.tx, position)
	if !a.IsOverdue(ow.nowMs()) {
		return
	}
	ow.stopAwaiting(position)
	if !ow.base.Share.Owns(a.GetKey()) {
		return // a split has moved the key, and its new partition delivers the Failure
	}
	if a.IsCall() {
		text := "no answer has come in time, but the call may still take effect"
		if a.GetLastError() != "" {
			text += "; an attempt failed: " + a.GetLastError()
		}
		failure := ow.inPlaceOfAnswer(a, messages.ReasonTimeout, text)
		ow.giveUpCall(a)
		ow.inbox.receiveOwn(r, failure)
		return
	}
	if a.Lingers() {
		ow.inbox.receiveOwn(r, ow.messageFor(a, late(a.GetLingering().GetResult())))
		return
	}
	reason, text := messages.ReasonTimeout, "the activity has not finished in time"
	if a.GetCancelled() {
		reason, text = messages.ReasonCancelled, "its key has cancelled the activity"
	}
	if it := messages.Get(ow.tx, a.GetId()); it.GetPlace() == messages.Activities {
		ow.endActivity(r, it, failureOf(ow.inputOf(it), reason, withLastError(text, it)), ow.p.Runner.Running(it))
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

// inPlaceOfAnswer returns the inbox record that gives a calling key a Failure instead of the answer to its call.
func (ow *openWork) inPlaceOfAnswer(a *messages.Awaited, reason, text string) *messages.Pending {
	return ow.messageFor(a, outcomeFor(a, failureOf(a.GetMessage(), reason, text)))
}

// outcomeFor wraps an answer or a Failure in a messages.Late if the key has already given the work up. a may be nil.
func outcomeFor(a *messages.Awaited, outcome *anypb.Any) *anypb.Any {
	if a.Lingers() {
		return late(outcome)
	}
	return outcome
}

// messageFor returns a message to the key that awaits a call or an activity. It carries the name and the number of that
// work.
func (ow *openWork) messageFor(a *messages.Awaited, message *anypb.Any) *messages.Pending {
	it := &messages.Pending{
		Place: messages.Inbox, Key: a.GetKey(), OtherKind: a.GetOtherKind(), OtherKey: a.GetOtherKey(), Name: a.GetName(),
		Message: message, SinceMs: ow.Entry.TimeMs,
	}
	if a.IsCall() {
		it.CallNumber = a.GetId()
	}
	return it
}
