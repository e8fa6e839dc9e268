package views

import (
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/pauses"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// The states of pending work, as package node/client names them.
const (
	stateQueued     = "queued"
	stateScheduled  = "scheduled"
	stateRunning    = "running"
	stateNeedsRoom  = "waiting_for_room"
	statePaused     = "paused"
	stateSetAside   = "set_aside"
	stateUnanswered = "unanswered"
)

// ID returns the id by which operators know the work. It is "" for a dead letter which says that a repair has lost or
// repeated messages, because that belongs to no key.
func (p Waiting) ID() string {
	switch it := p.Pending; {
	case it == nil:
		return protocol.NewWorkID(protocol.SortReminder, p.Reminder.GetKey(), p.Reminder.Origin()).String()
	case it.GetKey() == "":
		return ""
	case it.GetPlace() == messages.Activities:
		return it.GetId()
	case !it.IsFromKey() && it.GetOtherKey() != "": // a result goes on under the id of its activity
		return it.GetOtherKey()
	case isAwaitedCall(it):
		return protocol.NewWorkID(protocol.SortCall, it.GetKey(), it.GetAwaited()).String()
	default:
		return protocol.NewWorkID(protocol.SortMessage, it.GetKey(), it.Origin()).String()
	}
}

func isAwaitedCall(it *messages.Pending) bool {
	return it.GetPlace() == messages.Outbox && it.GetCall() && it.GetAwaited() != 0
}

// describeWork completes a view of pending work with its id and its state, such as running or paused.
func (v *Partition) describeWork(p Waiting, out *protocol.PendingView) *protocol.PendingView {
	it, running := p.Pending, false
	out.Id = p.ID()
	if it != nil {
		out.Name, out.Tenant = it.GetName(), it.GetTenant()
	}
	if it.GetWaits() {
		out.WaitsForId = Waiting{Pending: messages.FirstInInbox(v.tx(), it)}.ID()
	}
	if it.GetPlace() == messages.Activities || isAwaitedCall(it) {
		out.DeadlineMs = v.deadlineOf(messages.AwaitedFor(v.tx(), it))
	}
	if it.GetPlace() == messages.Activities {
		out.Node, running = v.Leader.RunsOn(it.GetNumber())
	}
	switch {
	case it.GetPlace() == messages.DeadLetters:
	case it.IsSetAside(), p.Reminder.GetId().GetRelative() && p.Reminder.GetId().GetDueMs() == messages.SetAsideMs:
		out.State, out.DueMs = stateSetAside, nil
	case running:
		out.State, out.DueMs = stateRunning, nil
	case it.GetPlace() != messages.Outbox && pauses.Holds(v.tx(), out.GetKey()):
		out.State = statePaused
	case it.GetNeedsRoom():
		out.State, out.DueMs = stateNeedsRoom, nil
	case out.GetDueMs() > v.TimeMs:
		out.State = stateScheduled
	default:
		out.State = stateQueued
	}
	return out
}

// onlyWaitsForResume reports whether a message waits for an earlier message that has never failed,
// because their key is paused.
func (v *Partition) onlyWaitsForResume(it *messages.Pending) bool {
	return pauses.Holds(v.tx(), it.GetKey()) && messages.FirstInInbox(v.tx(), it).GetFailures() == 0
}
