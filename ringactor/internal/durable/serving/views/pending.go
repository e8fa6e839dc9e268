package views

import (
	"fmt"
	"iter"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// MaxExamined limits how many pending records are read for one page or one search for failing work, whether or not they match.
const MaxExamined = 100_000

// Waiting is a pending record or a reminder. Operators see both in one list.
type Waiting struct {
	Pending  *messages.Pending
	Reminder *reminders.Reminder
}

// Ref returns the reference by which operators' requests name the record or reminder.
func (p Waiting) Ref() *protocol.Ref {
	switch id := p.Reminder.GetId(); {
	case p.Pending.GetPlace() == messages.Outbox:
		return &protocol.Ref{List: protocol.Ref_LIST_OUTBOX, Number: p.Pending.GetNumber()}
	case p.Pending != nil:
		return &protocol.Ref{List: protocol.Ref_LIST_PENDING, Number: p.Pending.GetNumber()}
	case id.GetRelative():
		return &protocol.Ref{List: protocol.Ref_LIST_RELATIVE_REMINDERS, Number: id.GetNumber(), DueMs: id.GetDueMs()}
	default:
		return &protocol.Ref{List: protocol.Ref_LIST_ABSOLUTE_REMINDERS, Number: id.GetNumber(), DueMs: id.GetDueMs()}
	}
}

func (p Waiting) parts() (key, place string, message *anypb.Any) {
	if p.Pending == nil {
		return p.Reminder.GetKey(), messages.PlaceReminders, p.Reminder.GetMessage()
	}
	return p.Pending.GetKey(), p.Pending.GetPlace().Name(), p.Pending.GetMessage()
}

// ReminderID returns the id of the reminder that a ref names.
func ReminderID(ref *protocol.Ref) *reminders.ReminderID {
	return &reminders.ReminderID{DueMs: ref.GetDueMs(), Number: ref.GetNumber(), Relative: ref.GetList() == protocol.Ref_LIST_RELATIVE_REMINDERS}
}

// remindersAfter iterates over the reminders of a key, or of all keys if it is empty.
func (v *Partition) remindersAfter(key string, after *protocol.Ref) iter.Seq[*reminders.Reminder] {
	var from *reminders.ReminderID
	if after.GetList() >= protocol.Ref_LIST_ABSOLUTE_REMINDERS {
		from = ReminderID(after)
		from.Number++
	}
	if key == "" {
		return reminders.From(v.tx(), from)
	}
	return func(yield func(*reminders.Reminder) bool) {
		reminders.OfKey(v.tx(), key, from)(func(id *reminders.ReminderID) bool { return yield(reminders.Get(v.tx(), id)) })
	}
}

// candidates iterates over the pending records and reminders in the places that a selection may match, in
// the order of their refs.
func (v *Partition) candidates(selection *protocol.Selection, after *protocol.Ref) iter.Seq[Waiting] {
	place := selection.GetPlace()
	return func(yield func(Waiting) bool) {
		pending := func(list protocol.Ref_List, from func(*store.Tx, uint64) iter.Seq[*messages.Pending]) bool {
			isOutbox := list == protocol.Ref_LIST_OUTBOX
			if after.GetList() > list || place == messages.PlaceReminders || place != "" && (place == messages.Outbox.Name()) != isOutbox {
				return true
			}
			number := uint64(0)
			if after.GetList() == list {
				number = after.GetNumber()
			}
			for it := range from(v.tx(), number) {
				if !yield(Waiting{Pending: it}) {
					return false
				}
			}
			return true
		}
		if !pending(protocol.Ref_LIST_OUTBOX, messages.Outgoing) || !pending(protocol.Ref_LIST_PENDING, messages.Kept) {
			return
		}
		if (place == "" && selection.GetId() == "" || place == messages.PlaceReminders) && (reminders.Failing.Get(v.tx()) > 0 || !selection.GetStuck()) {
			v.remindersAfter(selection.GetKey(), after)(func(r *reminders.Reminder) bool { return yield(Waiting{Reminder: r}) })
		}
	}
}

// isStuck reports whether pending work has failed, waits for work that has failed, or has been in the
// outbox for too long.
func (v *Partition) isStuck(p Waiting) bool {
	switch p.Pending.GetPlace() {
	case messages.DeadLetters:
		return true
	case messages.Outbox:
		return v.TimeMs-p.Pending.GetSinceMs() >= messages.OutboxPatience.Milliseconds()
	}
	return p.Pending.GetFailures() > 0 || p.Pending.GetWaits() && !v.onlyWaitsForResume(p.Pending) || p.Reminder.GetFailures() > 0
}

func (v *Partition) selects(s *protocol.Selection, p Waiting) bool {
	key, place, message := p.parts()
	return v.State.Share.Owns(key) && (s.GetKey() == "" || s.GetKey() == key) && (s.GetPlace() == "" || s.GetPlace() == place) && (!s.GetStuck() || v.isStuck(p)) &&
		v.hasType(s, message) && (s.GetId() == "" || s.GetId() == p.ID())
}

// EachSelected calls take for each selected record or reminder. take returns false to leave that record for the next
// page. The results are where the next page begins, and whether there is a next page.
func (v *Partition) EachSelected(s *protocol.Selection, after *protocol.Ref, take func(Waiting) bool) (*protocol.Ref, bool) {
	var last Waiting
	examined := 0
	for p := range v.candidates(s, after) {
		if examined == MaxExamined || v.selects(s, p) && !take(p) {
			if examined > 0 {
				after = last.Ref()
			}
			return after, true
		}
		last = p
		examined++
	}
	return nil, false
}

func (v *Partition) listPending(m *protocol.ListPending) *protocol.PendingList {
	list, size := &protocol.PendingList{}, 0
	list.Next, _ = v.EachSelected(m.GetSelection(), m.GetAfter(), func(p Waiting) bool {
		if len(list.Pending) == pageLimit(m.GetLimit()) || size > shownPageBytes {
			return false
		}
		view := v.describeWork(p, v.viewOf(p))
		list.Pending = append(list.Pending, view)
		size += proto.Size(view)
		return true
	})
	return list
}

func (v *Partition) viewOf(p Waiting) *protocol.PendingView {
	key, place, message := p.parts()
	out := &protocol.PendingView{Ref: p.Ref(), Place: place, Key: key, Message: v.showMessage(message), Stuck: v.isStuck(p)}
	if transactions.IsHop(message) { // it has other kinds' messages and answers, which the reader may not be allowed to see
		out.Message = v.showType(message)
	}
	if r := p.Reminder; r != nil {
		out.Name, out.EveryMs, out.Cron = r.GetName(), r.GetEveryMs(), r.GetCron()
		out.DueMs, out.Failures = new(reminders.WallMs(r)), r.GetFailures()
		if out.Stuck {
			out.Error = v.Leader.ErrorOf(r)
		}
		return out
	}
	it := p.Pending
	out.OtherKind, out.OtherKey, out.Call = it.GetOtherKind(), it.GetOtherKey(), it.GetCall()
	out.Outgoing = it.GetOutgoing() || it.GetPlace() == messages.Outbox
	out.SinceMs, out.Failures, out.Error = it.GetSinceMs(), it.GetFailures(), it.GetError()
	out.ActivityId = it.GetId()
	if !it.IsFromKey() && it.GetPlace() != messages.Activities { // the result of an activity
		out.ActivityId, out.OtherKey = it.GetOtherKey(), ""
	}
	switch {
	case it.GetPlace() == messages.Outbox && out.Stuck:
		out.Error = WhyUnconfirmed(it, v.Directory)
	case it.GetWaits():
		out.WaitsFor = messages.FirstInInbox(v.tx(), it).GetNumber()
	case it.GetDueMs() != 0:
		out.DueMs = new(v.TimeMs + it.GetDueMs() - v.ElapsedMs)
	}
	return out
}

// WhyUnconfirmed says what a message in the outbox waits for.
func WhyUnconfirmed(it *messages.Pending, directory keymap.Directory) string {
	kind := directory.Kind(it.GetOtherKind())
	if kind.ID == 0 {
		return fmt.Sprintf("there is no durable kind %s", it.GetOtherKind())
	}
	return fmt.Sprintf("partition %d of kind %s has not confirmed it", kind.Of(it.GetOtherKey()), it.GetOtherKind())
}
