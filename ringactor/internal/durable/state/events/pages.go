package events

import (
	"errors"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// ReasonCursorLost is the reason with which ReadEvents fails if it can't resume from the reader's cursor, for example
// because later events were dropped.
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

// Read returns the next page of events of the keys that the partition owns. It fails if the reader would miss events.
func Read(tx *store.Tx, q *ReadEvents, share *keymap.Share) (*EventPage, error) {
	page := &EventPage{End: &Position{Epoch: epochs.Present(tx).GetId(), Number: Last.Get(tx)}}
	if q.GetLatest() {
		return page, nil
	}
	if after := q.GetAfter(); after != nil {
		if !hasPassed(tx, after) {
			return nil, errUndone
		}
		if mayMiss(tx, q.GetKey(), after.GetNumber()) {
			return nil, errDropped
		}
	}
	bytes := 0
	for e := range After(tx, q.GetKey(), q.GetAfter().GetNumber()) {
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

// hasPassed reports whether a cursor's position lies in this partition's past. It doesn't if a restore or
// a repair has undone it.
func hasPassed(tx *store.Tx, p *Position) bool {
	if p.GetNumber() == 0 || p.GetEpoch() == epochs.Present(tx).GetId() {
		return p.GetNumber() <= Last.Get(tx)
	}
	for e := range epochs.All(tx) {
		if e.GetPrevious() == p.GetEpoch() {
			return p.GetNumber() <= e.GetPreviousLast()
		}
	}
	return false
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*EventPage) IgnoreDeadLetterLogging() {}
