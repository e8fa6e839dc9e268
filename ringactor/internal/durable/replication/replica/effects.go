package replica

import (
	"iter"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/backupholds"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// Effects gives programs outside this module a view of a state's messages, activities, events and holds.
// durable.State.Effects returns it, so its methods are released API and must keep their names.
type Effects store.Tx

func (e *Effects) tx() *store.Tx { return (*store.Tx)(e) }

// Item returns the pending message or activity with the given number, or nil.
func (e *Effects) Item(number uint64) *messages.Pending { return messages.Get(e.tx(), number) }

// Items iterates over the inbox, the activities and the dead letters, starting above the number after.
func (e *Effects) Items(after uint64) iter.Seq[*messages.Pending] {
	return messages.Kept(e.tx(), after)
}

// ItemsOf is like Items, but only for the records of one key.
func (e *Effects) ItemsOf(key string) iter.Seq[*messages.Pending] {
	return messages.KeptFor(e.tx(), key)
}

// Outgoing iterates over the messages in the outbox with numbers above after.
func (e *Effects) Outgoing(after uint64) iter.Seq[*messages.Pending] {
	return messages.Outgoing(e.tx(), after)
}

// Usage counts the pending records in one place, such as the outbox.
func (e *Effects) Usage(p messages.Place) messages.Usage { return messages.UsageOf(e.tx(), p) }

// Received returns how far the messages from one epoch of a sender have been received.
func (e *Effects) Received(epoch uint64) *messages.Stream { return messages.Received(e.tx(), epoch) }

// HasMessages reports whether the partition has ever sent or received a message.
func (e *Effects) HasMessages() bool { return messages.HaveFlowed(e.tx()) }

// Events iterates over the events of a key, or of all keys.
func (e *Effects) Events(key string, after uint64) iter.Seq[*events.Event] {
	return events.After(e.tx(), key, after)
}

// HoldCount returns the number of holds that backups have put on the partition's messages.
func (e *Effects) HoldCount() int { return backupholds.Table.Len(e.tx()) }

// Holds iterates over the holds that backups have put on the partition's messages.
func (e *Effects) Holds() iter.Seq[*backupholds.Active] { return backupholds.All(e.tx()) }

// Hold returns the backup's hold with the given id, or nil.
func (e *Effects) Hold(id uint64) *backupholds.Active { return backupholds.Get(e.tx(), id) }

// SameHolds reports whether another state is under the same holds of backups, renewed equally often.
func (e *Effects) SameHolds(other *Effects) bool { return backupholds.Same(e.tx(), other.tx()) }

// Last returns the highest number that was given to a message, an activity or an event.
func (e *Effects) Last() uint64 { return epochs.Last.Get(e.tx()) }

// Epoch returns the epoch in which the partition now numbers its messages, activities and events, or nil before the first.
func (e *Effects) Epoch() *epochs.Epoch { return epochs.Present(e.tx()) }

// EpochByID returns the epoch with the given id. If the partition has forgotten it, only the id of the result is set.
func (e *Effects) EpochByID(id uint64) *epochs.Epoch { return epochs.ByID(e.tx(), id) }

// Memory estimates the memory of all messages, activities, events and holds, in bytes.
func (e *Effects) Memory() int64 { return e.tx().Sum(store.Effects).Bytes }

// EventBytes estimates the memory of the events alone, in bytes.
func (e *Effects) EventBytes() int64 { return int64(events.Bytes.Get(e.tx())) }

// HasUnbound reports whether the outbox has messages to a kind that are addressed only by its name, and not yet by its id.
func (e *Effects) HasUnbound(kind string) bool { return messages.HasUnbound(e.tx(), kind) }

// FirstInInbox returns the oldest message in the inbox with the same sender and receiver as the given message, or nil.
func (e *Effects) FirstInInbox(it *messages.Pending) *messages.Pending {
	return messages.FirstInInbox(e.tx(), it)
}

// Scheduled iterates over the numbers and due times of the records in a lane, the earliest first. A lane is one queue
// of the schedule, such as the activities of one type.
func (e *Effects) Scheduled(lane string) iter.Seq2[uint64, int64] {
	return messages.Scheduled(e.tx(), lane)
}

// ActivityLanes iterates over the type URLs of the pending activities. Each names a lane for [Effects.Scheduled].
func (e *Effects) ActivityLanes() iter.Seq[string] { return messages.ActivityLanes(e.tx()) }

// Counters returns the counters and the digest of the messages, activities, events and holds, nil if there never were any.
func (e *Effects) Counters() *entry.Counters { return (&State{tables: store.Tx(*e)}).counters() }

// Digest returns a hash of the messages, activities, events and holds, 0 if there never were any.
func (e *Effects) Digest() uint64 {
	if c := e.Counters(); c != nil {
		return records.Hash(kindCounters, c)
	}
	return 0
}

// Confirmed returns how far a receiving partition has confirmed this partition's messages, or nil if it has confirmed none.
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
