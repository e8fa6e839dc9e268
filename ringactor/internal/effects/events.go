package effects

import (
	"errors"
	"iter"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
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
	s.store(&s.events, kindEvent, n, e)
	s.eventsByKey.Put(keyOfEvent(e.GetKey(), n), nil)
	s.eventBytes += e.Memory()
	s.lastEvent, s.last = n, max(s.last, n)
}

func (s *State) dropEvents(upTo uint64) {
	for e := range s.Events("", 0) {
		if e.GetNumber() > upTo {
			return
		}
		s.removeEvent(e.GetNumber())
		s.dropped = e.GetNumber()
	}
}

func (s *State) removeEvent(n uint64) {
	if encoded, ok := s.take(&s.events, kindEvent, n); ok {
		e := decodeEvent("", encoded)
		s.eventsByKey.Delete(keyOfEvent(e.GetKey(), n))
		s.eventBytes -= e.Memory()
	}
}

func decodeEvent(_ string, encoded []byte) *Event { return records.Decode(encoded, &Event{}) }

// EventBytes estimates the memory of all events.
func (s *State) EventBytes() int64 { return s.eventBytes }

// Events iterates over the events of a key with numbers above after. An empty key means all keys.
func (s *State) Events(key string, after uint64) iter.Seq[*Event] {
	if key == "" {
		return mapped(s.events.Range("", keyOfNumber(after+1)), decodeEvent)
	}
	events := s.events
	return mapped(s.eventsByKey.Range(prefixOf(key).String(), keyOfEvent(key, after+1)), func(key string, _ []byte) *Event {
		encoded, _ := events.Get(keyOfNumber(numberAtEnd(key)))
		return decodeEvent(key, encoded)
	})
}

// ReadEvents returns a page of the events of a share, or an error if some would be missing from it.
func (s *State) ReadEvents(q *ReadEvents, share *Share) (*EventPage, error) {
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
		if share.Owns(e.GetKey()) {
			page.Events = append(page.Events, e)
			bytes += e.SizeVT()
		}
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
