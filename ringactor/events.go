package ringactor

import (
	"context"
	"fmt"
	"iter"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/web/incoming"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/watch"
)

// Event is a message that a key has published.
type Event struct {
	// Key is the key that has published the event.
	Key string
	// Sequence rises with each event of the key. It has gaps, and never repeats.
	Sequence uint64
	// Time is the time of the turn.
	Time time.Time
	// Message is an *anypb.Any if this program doesn't know its type. [TypedEvent.Of] returns the plain Go value in it.
	Message proto.Message

	mark watch.Bookmark
}

// Cursor returns the position after the event, for [Since].
func (e Event) Cursor() Cursor { return Cursor(e.mark.Cursor()) }

func eventOf(e watch.Event) Event {
	return Event{Key: e.Key, Sequence: e.Sequence, Time: e.Time, Message: e.Message, mark: e.Bookmark}
}

// Cursor is a position among events, as a string of letters, digits, dashes and underscores. It can
// be stored, and used on any node. That of a whole kind also serves for each of its keys.
type Cursor string

// EventRetention sets for how long a durable kind keeps events, and up to how many bytes of memory
// in each partition. The older ones go first. 0 means the default: a day, and 8 MiB. An event takes
// about 450 bytes beside its message.
func EventRetention(d time.Duration, bytes int) KindOption {
	return func(k *Kind) { k.settings.EventTime, k.settings.EventBytes = d, bytes }
}

// WatchOption configures [Watch] and [WatchKind].
type WatchOption struct{ after Cursor }

// Since begins behind a cursor. An empty one is the same as none.
func Since(c Cursor) WatchOption { return WatchOption{c} }

// Watch iterates over the events of a key, from the oldest that is kept, and then waits for new
// ones. It gives each event once and in order, also across failovers, during which it just waits.
//
//	for e, err := range ringactor.Watch(ctx, n, orders, "o-1") {
//
// An error ends it: that of ctx, [ErrCursorLost] if events would be missing, or [ErrUnavailable] if
// the node stops or has had no answer from a partition for 12 seconds. After that one, watch again
// since the last event's cursor, on another node if you can. An actor sends [NextEvents] instead.
func Watch(ctx context.Context, n Node, k Kind, key string, options ...WatchOption) iter.Seq2[Event, error] {
	return follow(ctx, n, kindclient.Watch{Kind: k.Name, Key: key}, options)
}

// WatchKind is [Watch] for all keys of a kind. The events of each key keep their order.
func WatchKind(ctx context.Context, n Node, k Kind, options ...WatchOption) iter.Seq2[Event, error] {
	return follow(ctx, n, kindclient.Watch{Kind: k.Name, AllKeys: true}, options)
}

func follow(ctx context.Context, n Node, w kindclient.Watch, options []WatchOption) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		next := w
		for _, option := range options {
			next.After = watch.Cursor(option.after)
		}
		for page, err := range pages(ctx, next, untilServerStops(backendOf(n).reader().NextEvents)) {
			if err != nil {
				yield(Event{}, err)
				return
			}
			for _, e := range page.Events {
				if !yield(eventOf(e), nil) {
					return
				}
			}
		}
	}
}

// pageWaiter waits for one page of events, which is nil if a harness has no more.
type pageWaiter func(context.Context, kindclient.Watch) (*watch.Page, error)

// pages yields one page after the other, until an error occurs or a harness has no more events.
func pages(ctx context.Context, next kindclient.Watch, wait pageWaiter) iter.Seq2[*watch.Page, error] {
	return func(yield func(*watch.Page, error) bool) {
		for {
			page, err := wait(ctx, next)
			if page == nil && err == nil {
				return
			}
			if !yield(page, err) || err != nil {
				return
			}
			next.After = page.Cursor
		}
	}
}

// untilServerStops gives up if ctx is of an HTTP request whose server stops. The node only stops
// after that server, which would wait for the watch.
func untilServerStops(wait pageWaiter) pageWaiter {
	return func(ctx context.Context, next kindclient.Watch) (*watch.Page, error) {
		request := incoming.StopOf(ctx)
		if request == nil {
			return wait(ctx, next)
		}
		ctx, cancel := request.UntilStop(ctx)
		defer cancel()
		page, err := wait(ctx, next)
		if request.Server.Err() != nil {
			return nil, fmt.Errorf("%w: the node is stopping: watch from your last cursor on another one", ErrUnavailable)
		}
		return page, err
	}
}

// CurrentCursor returns the position behind all events that a kind has published. To follow states
// without missing a change, get the cursor, then read the states, and then watch since the cursor.
func CurrentCursor(ctx context.Context, n Node, k Kind) (Cursor, error) {
	cursor, err := backendOf(n).reader().CurrentCursor(ctx, k.Name)
	return Cursor(cursor), err
}

// NextEvents is how an actor watches. It sends this to [Kind.PID], and receives *[Events] once
// there are any, or a *[Failed] with an error of [Watch]. Then it asks again with the latest cursor.
//
//	ctx.Request(orders.PID("o-1"), &ringactor.NextEvents{After: cursor})
type NextEvents struct {
	// After is where to continue. Leave it empty to begin with the oldest event.
	After Cursor
	// AllKeys watches the whole kind, whatever the key of the PID.
	AllKeys bool
}

var _ watch.Request = (*NextEvents)(nil)

// ForRouter is how the router recognizes the message. Apps don't need it.
func (m *NextEvents) ForRouter() watch.Next {
	return watch.Next{After: watch.Cursor(m.After), AllKeys: m.AllKeys, Convert: eventsOf}
}

// Events answers [NextEvents].
type Events struct {
	// Events is empty if nothing was published for 30 seconds.
	Events []Event
	// Cursor is where to continue.
	Cursor Cursor
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Events) IgnoreDeadLetterLogging() {}

func eventsOf(page *watch.Page) any {
	answer := &Events{Cursor: Cursor(page.Cursor)}
	for _, e := range page.Events {
		answer.Events = append(answer.Events, eventOf(e))
	}
	return answer
}
