package effects

import (
	"errors"
	"iter"
)

// ReasonCursorLost is the reason of a failed ReadEvents whose position can't be continued.
const ReasonCursorLost = "cursor_lost"

// A page of events ends at these limits.
const (
	pageEvents = 512
	pageBytes  = 256 << 10
)

var (
	errDropped = errors.New("the cursor is too far behind: events after it are no longer kept")
	errUndone  = errors.New("the cursor is not of this history: it is of another kind, or a restore or repair went back behind it")
)

func (s *State) putEvent(e *Event) {
	n := e.GetNumber()
	if n <= s.lastEvent {
		return // no leader proposes that
	}
	put(s, &s.events, kindEvent, number(n), e)
	s.eventsByKey = s.eventsByKey.With(eventKey{e.GetKey(), n}, e)
	s.eventBytes += e.Memory()
	s.lastEvent, s.last = n, max(s.last, n)
}

func (s *State) dropEvents(upTo uint64) {
	for n, e := range s.events.All() {
		if uint64(n) > upTo {
			return
		}
		remove(s, &s.events, kindEvent, n)
		s.eventsByKey = s.eventsByKey.Without(eventKey{e.GetKey(), uint64(n)})
		s.eventBytes -= e.Memory()
		s.dropped = uint64(n)
	}
}

// EventBytes estimates the memory of all events.
func (s *State) EventBytes() int64 { return s.eventBytes }

// Events iterates over the events of a key with numbers above after. An empty key means all keys.
func (s *State) Events(key string, after uint64) iter.Seq[*Event] {
	if key == "" {
		return values(s.events.From(number(after + 1)))
	}
	return while(s.eventsByKey.From(eventKey{key, after + 1}), func(k eventKey) bool { return k.key == key })
}

// ReadEvents returns a page of events, or an error if some would be missing from it.
func (s *State) ReadEvents(q *ReadEvents) (*EventPage, error) {
	page := &EventPage{End: &Position{Epoch: s.Epoch().GetId(), Number: s.lastEvent}}
	if q.GetLatest() {
		return page, nil
	}
	if after := q.GetAfter(); after != nil {
		if !s.hasPassed(after) {
			return nil, errUndone
		}
		if after.GetNumber() < s.dropped {
			return nil, errDropped
		}
	}
	bytes := 0
	for e := range s.Events(q.GetKey(), q.GetAfter().GetNumber()) {
		if n := len(page.Events); n == pageEvents || bytes >= pageBytes {
			page.More, page.End.Number = true, page.Events[n-1].GetNumber()
			break
		}
		page.Events = append(page.Events, e)
		bytes += e.SizeVT()
	}
	return page, nil
}

// hasPassed reports whether a position is in the history of this state.
func (s *State) hasPassed(p *Position) bool {
	if p.GetNumber() == 0 || p.GetEpoch() == s.Epoch().GetId() {
		return p.GetNumber() <= s.lastEvent
	}
	for _, e := range s.epochs.All() {
		if e.GetPrevious() == p.GetEpoch() {
			return p.GetNumber() <= e.GetPreviousLast()
		}
	}
	return false
}
