package watch

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Event is a published message as a watcher receives it. See ringactor.Event for its fields.
type Event struct {
	Key      string
	Sequence uint64
	Time     time.Time
	Message  proto.Message
	Bookmark
}

// Bookmark is the position of an event. Its cursor is encoded only when somebody asks for it.
type Bookmark struct {
	before  *position // the position before the event's page
	at      place
	encoded Cursor // used if before is nil
}

// BookmarkAt returns the bookmark of an event whose cursor another process has encoded.
func BookmarkAt(c Cursor) Bookmark { return Bookmark{encoded: c} }

// Cursor returns the position just after the event.
func (b Bookmark) Cursor() Cursor {
	if b.before == nil {
		return b.encoded
	}
	return b.before.with(b.at).cursor()
}

// Next asks for the next [Page] of events. Local message.
type Next struct {
	After   Cursor
	AllKeys bool
	// Convert, unless it is nil, turns the page into the message that the sender expects.
	Convert func(*Page) any
}

// Request is implemented by *ringactor.NextEvents, so that the router can recognize it without importing ringactor.
type Request interface{ ForRouter() Next }

// NextOrProgress is a Next that is also answered when only the cursor has moved. Local message.
type NextOrProgress Next

// Page answers [Next]. Apps receive it as ringactor.Events. Local message.
type Page struct {
	Events []Event
	Cursor Cursor
}

// Pull asks the hub for the next [Page]. It is a [Next] with the kind and the key to which that was sent. An empty key
// means the whole kind. Local message.
type Pull struct {
	Kind  string
	Key   string
	After Cursor
	// Progress asks for an empty page within progressInterval if the cursor has moved.
	Progress bool
	Convert  func(*Page) any // see Next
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

// newPage decodes the events of one partition into a [Page]. Its cursor is the watcher's position before, moved to end
// in that partition.
func newPage(before position, partition uint32, events []*events.Event, end *events.Position) *Page {
	page := &Page{Events: make([]Event, len(events)), Cursor: before.with(placeOf(partition, end)).cursor()}
	for i, e := range events {
		message, err := protocol.Unpack(e.GetMessage())
		if err != nil { // its type comes from a newer version of the app
			message = proto.Clone(protocol.Bare(e.GetMessage()))
		}
		page.Events[i] = Event{
			Key: e.GetKey(), Sequence: e.GetNumber(), Time: time.UnixMilli(e.GetTimeMs()), Message: message,
			Bookmark: Bookmark{before: &before, at: place{partition, end.GetEpoch(), e.GetNumber()}},
		}
	}
	return page
}

// Read answers a [Pull] for the test harness, whose kinds have one partition. It needs no hub, and doesn't wait for events.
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
