package kindadmin

import (
	"context"
	"errors"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/views"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
)

// Published returns the last events of a key whose sequence numbers are below before, or the last of all if that is 0.
//
// A partition reads events only forwards, so Published begins at the key's oldest stored event. The events arrive
// encoded, so a message is shown as JSON only if the program of this node knows its type.
func (k Kind) Published(ctx context.Context, key string, before uint64, limit uint32) (*Published, error) {
	if err := checkText("key", key); err != nil {
		return nil, err
	}
	last := lastEvents{limit: int(pageLimit(limit))}
	for read := (&events.ReadEvents{Key: key}); read != nil; {
		page, err := readAt[*events.EventPage](ctx, &k, key, read)
		if failure, ok := errors.AsType[*partition.Error](err); ok && failure.Reason == events.ReasonCursorLost {
			return nil, failf(partition.CodeUnavailable, "events of key %.100q were dropped while they were read: try again", key)
		} else if err != nil {
			return nil, err
		}
		read = nil
		if complete := last.add(page.GetEvents(), before); !complete && page.GetMore() {
			read = &events.ReadEvents{Key: key, After: page.GetEnd()}
		}
	}
	out := &Published{Events: []Event{}, More: last.more}
	for _, e := range slices.Backward(last.kept) {
		out.Events = append(out.Events, Event{Sequence: e.GetNumber(), Time: timeOf(e.GetTimeMs()), Message: messageOf(views.ShowEvent(e.GetMessage()))})
	}
	return out, nil
}

// lastEvents keeps as many of the newest events as fit into a page, and at least one.
type lastEvents struct {
	limit, bytes int
	kept         []*events.Event
	more         bool
}

// add takes the events of a page whose numbers are below before, and reports whether it has reached that number.
func (l *lastEvents) add(page []*events.Event, before uint64) bool {
	for _, e := range page {
		if before != 0 && e.GetNumber() >= before {
			return true
		}
		l.kept, l.bytes = append(l.kept, e), l.bytes+e.SizeVT()
		for len(l.kept) > l.limit || l.bytes > pageBytes && len(l.kept) > 1 {
			l.kept, l.bytes, l.more = l.kept[1:], l.bytes-l.kept[0].SizeVT(), true
		}
	}
	return false
}
