package turn

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Only a request from outside is refused for lack of room. Work that was accepted waits for room, in the inbox. The
// queues of all partitions on a node share its budget for state. These constants say up to how many quarters of that
// budget each stage may add work. A stage may use more than the one that feeds it, so work can always move on, and the
// keys' states keep some room.
const (
	requestQuarters = 1 // a request from outside that adds work
	turnQuarters    = 2 // a turn that adds more work than it handles
	inboxQuarters   = 3 // a message that moves from an outbox to an inbox
)

const (
	// longFactor times a kind's OutboxLimit is the number of messages from which an outbox counts as long. It is also
	// the most messages, or activities, that one turn may add.
	longFactor = 2
	// fanOut is the most messages that a turn may send without waiting for a long outbox to shrink. Turns with fewer
	// messages would only wait for the backlog of other keys.
	fanOut = 16
	// sizeSlack is by how many bytes a turn's one message may exceed the message that it handles,
	// without counting as more work.
	sizeSlack = 1 << 10
)

// Queues is what a Runner knows about queues that the state doesn't say, or that would be slow to compute for each
// turn.
type Queues interface {
	// OtherQueues returns the messages.QueuedBytes of the other partitions on this node.
	OtherQueues() int64
	// Drains reports whether an outbox is making progress, which means that its oldest message has changed lately.
	Drains(tx *store.Tx) bool
	// BacklogOf returns a recent result of messages.BacklogOf.
	BacklogOf(tx *store.Tx, place messages.Place) messages.Backlog
	// IsCrowded reports whether the receiver of an outgoing message has a long backlog from the same sender.
	IsCrowded(it *messages.Pending) bool
}

// Room decides whether the outbox, the inbox and the activities of a partition have room for more work.
type Room struct {
	Partition *Partition
	Tx        *store.Tx
	Budget    consensus.Budget // nil if the node has none
}

func (b *builder) room() Room { return Room{b.p, b.tx, b.allowance.budget} }

// exceeds reports whether the queues of all partitions on the node use at least the given quarters of its budget for state.
func (r Room) exceeds(quarters int64) bool {
	budget, ok := r.Budget.(interface{ StateLimit() uint64 })
	return ok && messages.QueuedBytes(r.Tx)+r.Partition.Runner.OtherQueues() >= int64(budget.StateLimit()/4)*quarters //nolint:gosec // at most 1<<62
}

func (r Room) hasAny(count int) bool {
	return max(messages.UsageOf(r.Tx, messages.Outbox).Count, messages.UsageOf(r.Tx, messages.Activities).Count) >= count
}

// RefusesRequests reports whether the queues are too full for a request from outside to add messages or activities.
func (r Room) RefusesRequests() bool {
	return r.exceeds(requestQuarters) || r.hasAny(messages.MaxOpen/2)
}

// IsFull reports whether the queues are so full that a turn may only replace the message it handles with one of about that size.
func (r Room) IsFull() bool { return r.exceeds(turnQuarters) || r.hasAny(messages.MaxOpen) }

// isDraining reports whether the outbox is long, but its messages are being delivered. Turns don't wait for an outbox
// that is stuck, because its receiver may be waiting for this partition.
func (r Room) isDraining() bool {
	u := messages.UsageOf(r.Tx, messages.Outbox)
	return (u.Count >= longFactor*r.Partition.Settings.OutboxLimit || u.Bytes >= longFactor*messages.OutboxBytes) && r.Partition.Runner.Drains(r.Tx)
}

// AdmitsAll reports whether the queues have enough room that no message has to wait for its turn, whatever that turn sends.
func (r Room) AdmitsAll() bool { return !r.IsFull() && !r.isDraining() }

func (r Room) inboxTakes() bool {
	if messages.UsageOf(r.Tx, messages.Inbox).Count >= r.Partition.Low.Int(lowered.Inbox, messages.MaxOpen) {
		return false
	}
	return messages.HasRoom(r.Tx, messages.Inbox) || !r.exceeds(inboxQuarters) && (r.Budget == nil || r.Budget.Admit(0) == nil)
}

// checkRoom fails a turn whose messages or activities would be too many.
func (w *writer) checkRoom(r *Request, e changes) error {
	if len(e.pending) == 0 || e.urgent {
		return nil
	}
	var sent, started, bytes int
	for _, it := range e.pending {
		if it.GetPlace() == messages.Outbox {
			sent++
		} else {
			started++
		}
		bytes += it.SizeVT()
	}
	if most := longFactor * w.p.Settings.OutboxLimit; max(sent, started) > most {
		return protocol.TooLarge("the turn has %d messages and %d activities, allowed are %d of each", sent, started, most)
	}
	room := w.room()
	switch {
	case r.Caller != nil || r.IsStep:
		return w.checkRequest(r.Key, e, sent, started)
	case r.Pending != nil && len(e.pending) == 1 && bytes <= r.Pending.SizeVT()+sizeSlack:
		return nil
	case room.IsFull() || r.Pending != nil && sent > fanOut && room.isDraining():
		return queuesFullError{noRoom("the queues of the partition's node are full")}
	}
	return nil
}

// checkRequest refuses a request from outside that would add to a long queue of messages or activities, unless a few
// other keys have caused that backlog.
func (w *writer) checkRequest(key string, e changes, sent, started int) error {
	if w.room().RefusesRequests() {
		return noRoom("the queues of the partition's node are full")
	}
	for _, p := range [...]struct {
		place messages.Place
		added int
		what  string
	}{{messages.Outbox, sent, "messages"}, {messages.Activities, started, "activities"}} {
		open, limit := messages.UsageOf(w.tx, p.place), w.p.Settings.OutboxLimit
		if p.added > 0 && open.Reaches(limit) && w.p.Runner.BacklogOf(w.tx, p.place).Facing(key, open).Reaches(limit) {
			return noRoom("the partition has %d open %s with %d bytes", open.Count, p.what, open.Bytes)
		}
	}
	for _, it := range e.pending {
		if w.p.Runner.IsCrowded(it.Pending) {
			return noRoom("key %.100q of kind %q has a long backlog of messages from this key", it.GetOtherKey(), it.GetOtherKind())
		}
	}
	return nil
}

// queuesFullError fails a turn whose input was accepted earlier, and so waits for room.
type queuesFullError struct{ error }

func (e queuesFullError) Unwrap() error { return e.error }

func noRoom(format string, args ...any) error {
	return &partition.Error{Code: partition.CodeBusy, Reason: messages.ReasonOutboxFull, Message: fmt.Sprintf(format, args...) + ", the turn had no effect: try again later"}
}
