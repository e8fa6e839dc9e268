package replica

import (
	"iter"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/holds"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/keymap"
)

// Effects is what durable.State.Effects returns: the messages, activities, events and holds of a state
// for programs that can't import their packages. The methods have their released names.
type Effects store.Tx

func (e *Effects) tx() *store.Tx { return (*store.Tx)(e) }

// Item returns the pending record with a number, or nil.
func (e *Effects) Item(number uint64) *messages.Pending { return messages.Get(e.tx(), number) }

// Items iterates over the inbox, the activities and the dead letters, starting above the number after.
func (e *Effects) Items(after uint64) iter.Seq[*messages.Pending] {
	return messages.Kept(e.tx(), after)
}

// ItemsOf is like Items, but only for the records of one key.
func (e *Effects) ItemsOf(key string) iter.Seq[*messages.Pending] {
	return messages.KeptFor(e.tx(), key)
}

// Outgoing iterates over the outbox.
func (e *Effects) Outgoing(after uint64) iter.Seq[*messages.Pending] {
	return messages.Outgoing(e.tx(), after)
}

// Usage counts the records of a place.
func (e *Effects) Usage(p messages.Place) messages.Usage { return messages.UsageOf(e.tx(), p) }

// Received returns how far the messages from one epoch of a sender have been received.
func (e *Effects) Received(epoch uint64) *messages.Stream { return messages.Received(e.tx(), epoch) }

// HasMessages reports whether the partition has ever sent or received a message.
func (e *Effects) HasMessages() bool { return messages.HaveFlowed(e.tx()) }

// Events iterates over the events of a key, or of all keys.
func (e *Effects) Events(key string, after uint64) iter.Seq[*events.Event] {
	return events.After(e.tx(), key, after)
}

// HoldCount returns the number of holds.
func (e *Effects) HoldCount() int { return holds.Table.Len(e.tx()) }

// Holds iterates over the holds.
func (e *Effects) Holds() iter.Seq[*holds.Active] { return holds.All(e.tx()) }

// Hold returns the hold with an id, or nil.
func (e *Effects) Hold(id uint64) *holds.Active { return holds.Get(e.tx(), id) }

// SameHolds reports whether another state has the same holds.
func (e *Effects) SameHolds(other *Effects) bool { return holds.Same(e.tx(), other.tx()) }

// Last returns the highest number that was given to a message, an activity or an event.
func (e *Effects) Last() uint64 { return epochs.Last.Get(e.tx()) }

// Epoch returns the present epoch.
func (e *Effects) Epoch() *epochs.Epoch { return epochs.Present(e.tx()) }

// EpochByID returns an epoch.
func (e *Effects) EpochByID(id uint64) *epochs.Epoch { return epochs.ByID(e.tx(), id) }

// Memory estimates the memory of all messages, activities, events and holds, in bytes.
func (e *Effects) Memory() int64 { return e.tx().Sum(store.Effects).Bytes }

// EventBytes estimates the memory of the events alone, in bytes.
func (e *Effects) EventBytes() int64 { return int64(events.Bytes.Get(e.tx())) }

// HasUnbound reports whether the outbox has messages to a kind that lack its id.
func (e *Effects) HasUnbound(kind string) bool { return messages.HasUnbound(e.tx(), kind) }

// FirstInInbox returns the oldest message between the same keys.
func (e *Effects) FirstInInbox(it *messages.Pending) *messages.Pending {
	return messages.FirstInInbox(e.tx(), it)
}

// Scheduled iterates over the numbers and due times of the records in a lane, the earliest first.
func (e *Effects) Scheduled(lane string) iter.Seq2[uint64, int64] {
	return messages.Scheduled(e.tx(), lane)
}

// ActivityLanes iterates over the lanes that have activities.
func (e *Effects) ActivityLanes() iter.Seq[string] { return messages.ActivityLanes(e.tx()) }

// Counters returns the counters and the digest of the effects, nil if there never were any.
func (e *Effects) Counters() *entry.Counters { return (&State{tables: store.Tx(*e)}).counters() }

// Digest is a hash of the effects, 0 if there never were any.
func (e *Effects) Digest() uint64 {
	if c := e.Counters(); c != nil {
		return records.Hash(kindCounters, c)
	}
	return 0
}

// Confirmed returns the last position that a partition of a kind has confirmed, or nil.
func (e *Effects) Confirmed(kind string, kindID uint64, partition uint32) (last *messages.Stream) {
	for x := range messages.Streams.From(e.tx(), "") {
		if x.GetKind() == kind && x.GetKindId() == kindID && x.GetPartition() == partition && x.GetNumber() > last.GetNumber() {
			last = x
		}
	}
	return last
}

// ReadEvents returns a page of events.
func (e *Effects) ReadEvents(q *events.ReadEvents, share *keymap.Share) (*events.EventPage, error) {
	return events.Read(e.tx(), q, share)
}

// History iterates over the changes that would give another state these epochs, streams and counters.
func (e *Effects) History() iter.Seq[*entry.Change] { return slices.Values(entry.History(e.tx())) }
