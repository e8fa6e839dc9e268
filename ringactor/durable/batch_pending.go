package durable

import (
	"fmt"
	"iter"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

// maxExamined is how many items one page or one review looks at, whether it selects them or not.
const maxExamined = 100_000

// pending is an item or a reminder. Operators see both in one list.
type pending struct {
	item     *effects.Item
	reminder *Reminder
}

func (p pending) ref() *effects.Ref {
	switch id := p.reminder.GetId(); {
	case p.item.GetPlace() == effects.Outbox:
		return &effects.Ref{List: effects.Ref_LIST_OUTBOX, Number: p.item.GetNumber()}
	case p.item != nil:
		return &effects.Ref{List: effects.Ref_LIST_ITEMS, Number: p.item.GetNumber()}
	case id.GetRelative():
		return &effects.Ref{List: effects.Ref_LIST_RELATIVE_REMINDERS, Number: id.GetNumber(), DueMs: id.GetDueMs()}
	default:
		return &effects.Ref{List: effects.Ref_LIST_ABSOLUTE_REMINDERS, Number: id.GetNumber(), DueMs: id.GetDueMs()}
	}
}

func (p pending) parts() (key, place string, message *anypb.Any) {
	if p.item == nil {
		return p.reminder.GetKey(), effects.PlaceReminders, p.reminder.GetMessage()
	}
	return p.item.GetKey(), p.item.GetPlace().Name(), p.item.GetMessage()
}

func dueOfRef(ref *effects.Ref) due {
	return due{ref.GetDueMs(), ref.GetNumber(), ref.GetList() == effects.Ref_LIST_RELATIVE_REMINDERS}
}

// remindersAfter iterates over the reminders of a key, or of all keys if it is empty.
func (s State) remindersAfter(key string, after *effects.Ref) iter.Seq[*Reminder] {
	from := firstDue
	if after.GetList() >= effects.Ref_LIST_ABSOLUTE_REMINDERS {
		from = dueOfRef(after)
		from.number++
	}
	if key == "" {
		return s.remindersFrom(from)
	}
	return func(yield func(*Reminder) bool) {
		s.duesOfKey(key, from)(func(at due) bool { return yield(s.reminder(at)) })
	}
}

// candidates iterates over the lists that may have what is selected, in the order of their refs.
func (s State) candidates(selection *effects.Selection, after *effects.Ref) iter.Seq[pending] {
	place, state := selection.GetPlace(), s.effectState()
	return func(yield func(pending) bool) {
		items := func(list effects.Ref_List, from func(uint64) iter.Seq[*effects.Item]) bool {
			isOutbox := list == effects.Ref_LIST_OUTBOX
			if after.GetList() > list || place == effects.PlaceReminders || place != "" && (place == effects.Outbox.Name()) != isOutbox {
				return true
			}
			number := uint64(0)
			if after.GetList() == list {
				number = after.GetNumber()
			}
			for it := range from(number) {
				if !yield(pending{item: it}) {
					return false
				}
			}
			return true
		}
		if !items(effects.Ref_LIST_OUTBOX, state.Outgoing) || !items(effects.Ref_LIST_ITEMS, state.Items) {
			return
		}
		if (place == "" || place == effects.PlaceReminders) && (s.failing > 0 || !selection.GetStuck()) {
			s.remindersAfter(selection.GetKey(), after)(func(r *Reminder) bool { return yield(pending{reminder: r}) })
		}
	}
}

// isStuck reports whether something has failed, waits for what has, or is not confirmed for long.
func (b *batch) isStuck(p pending) bool {
	switch p.item.GetPlace() {
	case effects.DeadLetters:
		return true
	case effects.Outbox:
		return b.entry.TimeMs-p.item.GetSinceMs() >= outboxPatience.Milliseconds()
	}
	return p.item.GetFailures() > 0 || p.item.GetWaits() || p.reminder.GetFailures() > 0
}

func (b *batch) selects(s *effects.Selection, p pending) bool {
	key, place, message := p.parts()
	return b.base.share.Owns(key) && (s.GetKey() == "" || s.GetKey() == key) && (s.GetPlace() == "" || s.GetPlace() == place) && (!s.GetStuck() || b.isStuck(p)) &&
		(s.GetType() == "" || s.GetType() == string(b.around.settings.Renames.Current(message).MessageName()))
}

// eachSelected calls take for what was selected before this batch, until it returns false for one
// that it leaves to the next page. It returns where that page begins, and false at the end.
func (b *batch) eachSelected(s *effects.Selection, after *effects.Ref, take func(pending) bool) (*effects.Ref, bool) {
	var last pending
	examined := 0
	for p := range b.base.candidates(s, after) {
		if examined == maxExamined || b.selects(s, p) && !take(p) {
			if examined > 0 {
				after = last.ref()
			}
			return after, true
		}
		last = p
		examined++
	}
	return nil, false
}

func (b *batch) listItems(m *effects.ListItems) *effects.ItemList {
	list, size := &effects.ItemList{}, 0
	list.Next, _ = b.eachSelected(m.GetSelection(), m.GetAfter(), func(p pending) bool {
		if len(list.Items) == pageLimit(m.GetLimit()) || size > shownPageBytes {
			return false
		}
		view := b.viewOf(p)
		list.Items = append(list.Items, view)
		size += view.SizeVT()
		return true
	})
	return list
}

func (b *batch) viewOf(p pending) *effects.ItemView {
	key, place, message := p.parts()
	v := &effects.ItemView{Ref: p.ref(), Place: place, Key: key, Message: b.showMessage(message), Stuck: b.isStuck(p)}
	if r := p.reminder; r != nil {
		v.Name, v.EveryMs, v.Cron = r.GetName(), r.GetEveryMs(), r.GetCron()
		v.DueMs, v.Failures = new(r.wallMs()), r.GetFailures()
		if s, ok := b.around.runner.(*server); ok && v.Stuck {
			v.Error = s.review.reminderErrors[errorKeyOf(r)]
		}
		return v
	}
	it := p.item
	v.OtherKind, v.OtherKey, v.Call = it.GetOtherKind(), it.GetOtherKey(), it.GetCall()
	v.Outgoing = it.GetOutgoing() || it.GetPlace() == effects.Outbox
	v.SinceMs, v.Failures, v.Error = it.GetSinceMs(), it.GetFailures(), it.GetError()
	v.ActivityId = it.GetId()
	if !isFromKey(it) && it.GetPlace() != effects.Activities { // the result of an activity
		v.ActivityId, v.OtherKey = it.GetOtherKey(), ""
	}
	switch {
	case it.GetPlace() == effects.Outbox && v.Stuck:
		v.Error = whyUnconfirmed(it, b.around.cluster.Directory())
	case it.GetWaits():
		v.WaitsFor = b.base.effectState().FirstInInbox(it).GetNumber()
	case it.GetDueMs() != 0:
		v.DueMs = new(b.entry.TimeMs + it.GetDueMs() - b.nowMs())
	}
	return v
}

// wallMs returns the time that a reminder was set for.
func (x *Reminder) wallMs() int64 {
	if x.GetId().GetRelative() {
		return x.GetExpectedMs()
	}
	return x.GetId().GetDueMs()
}

func whyUnconfirmed(it *effects.Item, directory effects.Directory) string {
	kind := directory.Kind(it.GetOtherKind())
	if kind.ID == 0 {
		return fmt.Sprintf("there is no durable kind %s", it.GetOtherKind())
	}
	return fmt.Sprintf("partition %d of kind %s has not confirmed it", kind.Of(it.GetOtherKey()), it.GetOtherKind())
}

func (b *batch) resolveItems(r *request, m *effects.ResolveItems) (*effects.ResolvedItems, error) {
	from, asked := m.GetFrom(), m.GetSelection()
	next := &effects.Bookmark{LastItem: from.GetLastItem(), LastReminder: from.GetLastReminder()}
	if from.GetAfter() == nil {
		next.LastItem, next.LastReminder = b.base.effectState().Last(), b.base.nextReminder
	}
	selection := &effects.Selection{Key: asked.GetKey(), Place: asked.GetPlace(), Type: asked.GetType(), Stuck: true}
	out := &effects.ResolvedItems{}
	var err error
	var more bool
	next.After, more = b.eachSelected(selection, from.GetAfter(), func(p pending) bool {
		if p.item.GetNumber() > next.LastItem || p.reminder.GetId().GetNumber() > next.LastReminder || !b.canResolve(p, m.GetDrop()) {
			return true
		}
		if out.Count == maxPageKeys || out.Count > 0 && b.leavesRest(r) {
			return false
		}
		if p.item != nil {
			err = b.resolve(&effects.Resolve{Number: p.item.GetNumber(), Drop: m.GetDrop()})
		} else {
			err = b.resolveReminder(p.ref(), m.GetDrop())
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
		return out, nil // the next page meets the error again
	}
	return out, err
}

// canResolve reports whether something is still there, and is of a sort that can be retried or
// dropped.
func (b *batch) canResolve(p pending, drop bool) bool {
	if p.item == nil {
		return !b.removed[p.reminder.GetId().GetNumber()]
	}
	it := b.effects.Item(p.item.GetNumber())
	return it != nil && it.GetPlace() != effects.Outbox && (drop || !it.GetWaits() && it.GetKey() != "")
}

// resolveReminder removes a reminder, or makes one that has failed due at once.
func (b *batch) resolveReminder(ref *effects.Ref, drop bool) error {
	r := b.base.reminder(dueOfRef(ref))
	switch {
	case r == nil || b.removed[ref.GetNumber()] || !b.base.share.Owns(r.GetKey()):
		return &partition.Error{Code: partition.CodeNotFound, Message: "there is no such reminder: it has ended, or has a new id after another attempt; select it by its key"}
	case !drop && r.GetFailures() == 0:
		return invalidTurn("the reminder has not failed, and waits for its time")
	}
	b.remove(r.GetId())
	if !drop {
		again := b.newReminder(r.GetKey(), r.GetMessage(), b.entry.TimeMs, true)
		again.Failures = r.GetFailures()
		again.inherit(r)
		b.addReminder(again)
	}
	return nil
}
