package replica

import (
	"iter"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/holds"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/store"
)

// Effects is what durable.State.Effects returns: the messages, activities, events and holds of a state
// for code that can't import their packages. Each method stands for the function that it calls.
type Effects store.Tx

func (e *Effects) tx() *store.Tx { return (*store.Tx)(e) }

// Item returns a pending record.
func (e *Effects) Item(number uint64) *messages.Pending { return messages.Get(e.tx(), number) }

// Items iterates over those outside of the outbox.
func (e *Effects) Items(after uint64) iter.Seq[*messages.Pending] {
	return messages.Kept(e.tx(), after)
}

// ItemsOf iterates over those of them that belong to a key.
func (e *Effects) ItemsOf(key string) iter.Seq[*messages.Pending] {
	return messages.KeptFor(e.tx(), key)
}

// Outgoing iterates over the outbox.
func (e *Effects) Outgoing(after uint64) iter.Seq[*messages.Pending] {
	return messages.Outgoing(e.tx(), after)
}

// Usage counts the records of a place.
func (e *Effects) Usage(p messages.Place) messages.Usage { return messages.UsageOf(e.tx(), p) }

// Received returns the position of the messages from an epoch.
func (e *Effects) Received(epoch uint64) *messages.Stream { return messages.Received(e.tx(), epoch) }

// HasMessages reports whether the partition has ever sent or received a message.
func (e *Effects) HasMessages() bool { return messages.HaveFlowed(e.tx()) }

// Events iterates over the events of a key, or of all keys.
func (e *Effects) Events(key string, after uint64) iter.Seq[*events.Event] {
	return events.After(e.tx(), key, after)
}

// HoldCount returns the number of holds.
func (e *Effects) HoldCount() int { return holds.Table.Len(e.tx()) }
