package turn

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/views"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// These are an operator's ways to retry or drop what is stuck.

func (op *operator) resolve(m *protocol.Resolve) error {
	it := messages.Get(op.tx, m.GetNumber())
	switch {
	case it == nil || !op.base.Share.Owns(it.GetKey()):
		return &partition.Error{Code: partition.CodeNotFound, Message: fmt.Sprintf("the partition has nothing pending with the number %d: it may have ended", m.GetNumber())}
	case it.GetPlace() == messages.Outbox:
		return protocol.Invalid("message %d is on its way, and may have arrived: it is sent again until kind %q confirms it or is deleted", it.GetNumber(), it.GetOtherKind())
	case m.GetDrop() && op.chain.hasBegunTransaction(it):
		return op.undecided()
	case m.GetDrop() && isInquiry(it):
		return protocol.Invalid("message %d only asks what has become of a call, and ends with the messages before it: retry or drop those", it.GetNumber())
	case m.GetDrop():
		op.drop(it)
		return nil
	}
	return op.retry(it)
}

const droppedText = "an operator has dropped it"

// drop removes a message, an activity or a dead letter for an operator. A key that waits for its outcome gets a Failure.
func (op *operator) drop(it *messages.Pending) {
	text := withLastError(droppedText, it)
	op.remove(it)
	switch {
	case isWaitingPrepare(it):
		op.chain.abortWaiting(it, messages.ReasonDropped, droppedText)
	case it.GetPlace() == messages.Activities:
		op.inbox.enqueue(op.work.resultOf(it, failureOf(op.inputOf(it), messages.ReasonDropped, text)))
	case it.GetCall():
		op.outbox.answerCall(it, op.refusalOf(it, messages.ReasonDropped, text))
	case it.GetPlace() == messages.Inbox || !op.work.isResume(it): // don't resend a wake-up that has crashed processes
		op.work.wakeRun(it.GetKey())
	}
}

// remove removes a message, an activity or a dead letter, without telling a key that waits for its outcome.
func (op *operator) remove(it *messages.Pending) {
	switch it.GetPlace() {
	case messages.Inbox:
		op.inbox.dequeue(it)
	case messages.Activities:
		op.work.removeActivity(it, op.p.Runner.Running(it))
	default:
		op.Change(entry.Remove(it.GetNumber()))
	}
}

// retry makes a message or an activity due at once. A dead letter is queued again, after the other messages between its
// two keys.
func (op *operator) retry(it *messages.Pending) error {
	switch {
	case it.GetWaits():
		return protocol.Invalid("message %d waits for message %d: retry or drop that one", it.GetNumber(), messages.FirstInInbox(op.tx, it).GetNumber())
	case it.GetPlace() != messages.DeadLetters:
		op.Change(entry.Put(it.Rescheduled(op.nowMs())))
		op.Retried = append(op.Retried, it.GetNumber())
	case it.GetKey() == "":
		return protocol.Invalid("dead letter %d only reports a gap: drop it", it.GetNumber())
	case it.GetOutgoing():
		op.Change(entry.Remove(it.GetNumber()))
		op.outbox.post(op.move(it, messages.Outbox))
	case !op.room().inboxTakes() && messages.HasRoom(op.tx, messages.DeadLetters): // two full queues must not block each other
		return &partition.Error{Code: partition.CodeBusy, Reason: messages.ReasonOutboxFull, Message: "the partition's inbox is full: retry or drop its messages first"}
	default:
		op.Change(entry.Remove(it.GetNumber()))
		op.inbox.enqueue(op.move(it, messages.Inbox))
	}
	return nil
}

func (op *operator) resolveSelected(r *Request, m *protocol.ResolvePending) (*protocol.ResolvedPending, error) {
	from, asked := m.GetFrom(), m.GetSelection()
	next := &protocol.Bookmark{LastPending: from.GetLastPending(), LastReminder: from.GetLastReminder()}
	if from.GetAfter() == nil {
		next.LastPending, next.LastReminder = epochs.Last.Get(op.base.Tx()), reminders.Last.Get(op.base.Tx())
	}
	selection := &protocol.Selection{Key: asked.GetKey(), Place: asked.GetPlace(), Type: asked.GetType(), Stuck: true}
	out := &protocol.ResolvedPending{}
	var err error
	var more bool
	next.After, more = op.view().EachSelected(selection, from.GetAfter(), func(p views.Waiting) bool {
		if p.Pending.GetNumber() > next.LastPending || p.Reminder.GetId().GetNumber() > next.LastReminder || !op.canResolve(p, m.GetDrop()) {
			return true
		}
		if out.Count == views.MaxPageKeys || out.Count > 0 && op.leavesRest(r) {
			return false
		}
		if p.Pending != nil {
			err = op.resolve(&protocol.Resolve{Number: p.Pending.GetNumber(), Drop: m.GetDrop()})
		} else {
			err = op.resolveReminder(p.Ref(), m.GetDrop())
		}
		if err == nil {
			out.Count++
		}
		return err == nil
	})
	if more {
		out.Next = next
	}
	if out.Count > 0 {
		return out, nil // report the progress; the request for the next page will get any error again
	}
	return out, err
}

// canResolve reports whether a listed message, activity or reminder still exists, and an operator may retry or drop it.
func (op *operator) canResolve(p views.Waiting, drop bool) bool {
	if p.Pending == nil {
		return op.timers.earlierReminder(p.Reminder.GetId()) != nil
	}
	it := messages.Get(op.tx, p.Pending.GetNumber())
	return it != nil && it.GetPlace() != messages.Outbox && (drop && !op.chain.hasBegunTransaction(it) && !isInquiry(it) || !drop && !it.GetWaits() && it.GetKey() != "")
}

// resolveReminder removes a reminder, or makes one that has failed due at once.
func (op *operator) resolveReminder(ref *protocol.Ref, drop bool) error {
	r := op.timers.earlierReminder(views.ReminderID(ref))
	switch {
	case r == nil || !op.base.Share.Owns(r.GetKey()):
		return &partition.Error{Code: partition.CodeNotFound, Message: "there is no such reminder: it has ended, or has just had another attempt"}
	case !drop && r.GetFailures() == 0:
		return protocol.Invalid("the reminder has not failed, and waits for its time")
	}
	op.timers.removeReminders(r.GetId())
	if drop {
		op.work.wakeRun(r.GetKey())
	} else {
		again := op.timers.newReminder(r.GetKey(), r.GetMessage(), op.Entry.TimeMs, true)
		again.Failures = r.GetFailures()
		op.timers.inherit(again, r)
		op.timers.addReminder(again)
	}
	return nil
}
