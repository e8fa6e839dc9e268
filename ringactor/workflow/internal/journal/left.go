package journal

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Leave makes a dead letter of what the run drops. Within a transaction, that takes a further turn.
func (j *Journal) Leave(m stored.LeftWork) {
	m.InTransit = !turn.CanLeaveDeadLetter(inner(j.Turn))
	message, why := stored.LeftWorkType.Of(plain.For[stored.LeftWork]().Encode(&m)), m.Explained()
	if m.InTransit {
		j.Turn.Send(j.Workflow, j.ID, message)
		return
	}
	turn.LeaveDeadLetter(inner(j.Turn), message, why.Reason, why.Text)
}

// ListUnread returns the signals that the function has not read, the oldest first. It needs no replay, because the
// function of a run that has ended may be gone.
func (j *Journal) ListUnread() (unread []stored.Arrival) {
	if len(j.UnreadSignals) == 0 {
		return nil
	}
	j.Load()
	latest := maps.Clone(j.UnreadSignals)
	for _, number := range j.PassedOver {
		latest[j.AllArrivals[number].Signal]--
	}
	for i, a := range slices.Backward(j.AllArrivals) {
		if a.Sort == stored.SignalArrival && (latest[a.Signal] > 0 || slices.Contains(j.PassedOver, i)) {
			latest[a.Signal]--
			unread = append(unread, a)
		}
	}
	slices.Reverse(unread)
	return unread
}

// DivideUnread returns the signals that go to the next run, and the record of the others. No limit has bounded the
// signals that eager futures have swallowed, so it only counts those that don't fit into a turn.
func (j *Journal) DivideUnread() (forwarded []stored.Arrival, left stored.LeftWork) {
	size, described := 0, map[string]bool{}
	for _, a := range j.ListUnread() {
		s, isForwarded := stored.LeftSignal{Name: a.Signal, Value: a.Value}, j.Forwards && a.IsForwardable()
		if layouts := j.Layouts[stored.SignalSource+a.Signal]; len(layouts) > 0 && !isForwarded && !described[a.Signal] {
			s.Writer, described[a.Signal] = plain.WriterWith(layouts...), true
			size += leftSignalBytes + len(s.Writer)
		}
		size += leftSignalBytes + len(a.Signal) + len(a.Value)
		switch {
		case size > stored.MaxUnreadBytes-2*leftSignalBytes:
			left.Omitted++
		case isForwarded:
			forwarded = append(forwarded, a)
		default:
			left.Signals = append(left.Signals, s)
		}
	}
	return forwarded, left
}

// leftSignalBytes bounds the JSON around a signal in a record.
const leftSignalBytes = 24

// maxLeftCalls bounds the calls in one dead letter.
const maxLeftCalls = 500

// ReportAbandoned records the abandoned calls that have succeeded, once no compensation can follow. If the journal is
// about to be removed, it also records those whose outcome is still unknown.
func (j *Journal) ReportAbandoned(isLastChance bool) {
	if len(j.Abandoned) == 0 {
		return
	}
	j.Load()
	var left []stored.LeftCall
	j.Abandoned = stored.Without(j.Abandoned, func(number int) bool {
		s, a := j.AllSteps[number], j.LastNews(number)
		call := stored.LeftCall{Name: stored.Shortened(s.Name, stored.ShownBytes), Key: stored.Shortened(s.Key, stored.ShownBytes)}
		switch {
		case a != nil && a.Sort == stored.LateArrival && !stored.IsFailure(a.Error) && s.Name != stored.StartedName: // a confirmation leaves nothing to undo
			call.Result = cmp.Or(stored.Shortened(string(a.Value), stored.ShownBytes), "{}")
		case a != nil && !stored.IsFailure(a.Error), j.WasRefused(number):
			return true
		case !isLastChance:
			return false
		}
		left = append(left, call)
		return true
	})
	for calls := range slices.Chunk(left, maxLeftCalls) {
		j.Leave(stored.LeftWork{Calls: calls})
	}
}
