package watch

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/events"
)

// Event is ringactor.Event.
type Event struct {
	Key      string
	Sequence uint64
	Time     time.Time
	Message  proto.Message

	before *position // of its page
	at     place
}

// Cursor returns the position behind the event.
func (e Event) Cursor() Cursor {
	if e.before == nil {
		return ""
	}
	return e.before.with(e.at).cursor()
}

// Next is ringactor.NextEvents. Local message.
type Next struct {
	After   Cursor
	AllKeys bool
}

// NextOrProgress is a Next that is also answered when only the cursor has moved. Local message.
type NextOrProgress Next

// Page is ringactor.Events. Local message.
type Page struct {
	Events []Event
	Cursor Cursor
}

// Pull is a Next on its way to the hub. An empty key means the whole kind. Local message.
type Pull struct {
	Kind  string
	Key   string
	After Cursor
	// Progress asks for an empty page within progressInterval if the cursor has moved.
	Progress bool
}

// Published tells the hub that a partition has new events. Local message.
type Published struct {
	Kind      string
	Partition uint32
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Page) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Pull) IgnoreDeadLetterLogging() {}

// newPage returns events of one partition for a watcher that is at a position.
func newPage(before position, partition uint32, events []*events.Event, end *events.Position) *Page {
	page := &Page{Events: make([]Event, len(events)), Cursor: before.with(placeOf(partition, end)).cursor()}
	for i, e := range events {
		message, err := consensus.Unpack(e.GetMessage())
		if err != nil { // it is of a newer version of the app
			message = proto.Clone(e.GetMessage())
		}
		page.Events[i] = Event{
			Key: e.GetKey(), Sequence: e.GetNumber(), Time: time.UnixMilli(e.GetTimeMs()), Message: message,
			before: &before, at: place{partition, end.GetEpoch(), e.GetNumber()},
		}
	}
	return page
}

// Read answers a Pull for a kind with one partition, without waiting.
func Read(m *Pull, read func(*events.ReadEvents) (*events.EventPage, error)) (*Page, error) {
	at, err := parse(m.After, m.Kind, m.Key)
	if err != nil {
		return nil, invalid(err).AsError()
	}
	page, err := read(&events.ReadEvents{Key: m.Key, After: at.in(0)})
	if err != nil {
		return nil, err
	}
	return newPage(at, 0, page.GetEvents(), page.GetEnd()), nil
}
