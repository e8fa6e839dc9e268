package messages

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// Streams stores how far the delivery of messages has got between this partition and each other partition.
//
// A receiver keeps only the highest message number that it has accepted from each epoch of a sender. That is enough,
// because every delivery begins with the oldest message that is not confirmed. A sender keeps what each receiver has
// confirmed, so that it can tell the receiver if a repair has undone that.
var Streams = store.DeclareResident(keyOfStream, store.Format[*Stream]{Kind: 18, Rank: 9, Family: store.Effects, Overhead: 192})

func keyOfStream(x *Stream) string {
	if x.GetKindId() == 0 {
		return make(table.Key, 0, 32).Uint(x.GetEpoch()).Text("").Uint(0).Uint(0).String()
	}
	return keyOfReceiver(x.GetKind(), x.GetPartition(), x.GetModulus())
}

// keyOfReceiver returns where Streams stores what a receiver has confirmed. The key includes the receiver's modulus,
// which each split doubles, so that the record from before a split of the receiver isn't overwritten: it still applies
// to the other half.
func keyOfReceiver(kind string, partition, modulus uint32) string {
	return make(table.Key, 0, 64).Uint(0).Text(kind).Uint(uint64(partition)).Uint(uint64(modulus)).String()
}

// HaveFlowed reports whether the partition has ever sent or received a message that could have taken effect. It becomes
// false again only if the outbox held the only such messages, and they are all given up.
func HaveFlowed(tx *store.Tx) bool { return Streams.Len(tx)+OutboxTable.Len(tx) > 0 }

// Peers returns, in alphabetical order, the kinds that have confirmed a message of the partition, or have delivered one to it.
// The hops of transactions count too.
func Peers(tx *store.Tx) (kinds []string) {
	for x := range Streams.From(tx, "") {
		if i, found := slices.BinarySearch(kinds, x.GetKind()); !found {
			kinds = slices.Insert(kinds, i, x.GetKind())
		}
	}
	return kinds
}

// Received returns how far this partition has received the messages from one epoch of a sender, or nil if it has
// received none.
func Received(tx *store.Tx, epoch uint64) *Stream {
	return Streams.Get(tx, keyOfStream(&Stream{Epoch: epoch}))
}

// Confirmed returns how far a receiving partition has confirmed this partition's messages, or nil. If a split has
// created the receiver, what its parent confirmed before that split counts too.
func Confirmed(tx *store.Tx, name string, kind keymap.Kind, partition uint32) (last *Stream) {
	consider := func(partition, modulus uint32) {
		x := Streams.Get(tx, keyOfReceiver(name, partition, modulus))
		if x.GetKindId() == kind.ID && x.GetNumber() > last.GetNumber() {
			last = x
		}
	}
	consider(partition, 0)
	for modulus := kind.Divisor(partition); modulus >= max(kind.Partitions, 1); modulus /= 2 {
		consider(partition%modulus, modulus)
	}
	return last
}

// HasUndone reports whether this partition has accepted messages that the sender of m no longer knows of, because a
// restore or a repair has rolled the sender back. It checks only the first delivery of each epoch, and looks back only
// to the last epoch that it has received from this sender, so it reports each loss once.
func HasUndone(tx *store.Tx, m *Deliver) bool {
	if Received(tx, m.GetEpoch().GetId()) != nil {
		return false
	}
	// Splits begin epochs, too, so skip the sender's epochs from which no message has arrived here.
	e := m.GetEpoch()
	for _, earlier := range slices.Backward(m.GetHistory()) {
		if earlier.GetId() == e.GetPrevious() && Received(tx, earlier.GetId()) == nil {
			e = earlier
		}
	}
	common := Received(tx, e.GetPrevious())
	if common.GetNumber() > e.GetPreviousLast() {
		return true
	}
	if len(m.GetHistory()) == 0 {
		return false
	}
	// The sender may have lost whole epochs. Their numbers are above the numbers of the epochs that both sides know.
	floor := common.GetNumber()
	if common == nil && e.GetPrevious() != 0 {
		floor = e.GetFloor() // the sender has forgotten its older epochs
	}
	for x := range Streams.From(tx, "") {
		known := func(e *epochs.Epoch) bool { return e.GetId() == x.GetEpoch() }
		if x.GetNumber() > floor && x.hadKeysOf(m) && !slices.ContainsFunc(m.GetHistory(), known) {
			return true
		}
	}
	return false
}

// hadKeysOf reports whether a stream was received from the sender of a delivery, or from a partition
// that the sender was split off later.
func (x *Stream) hadKeysOf(m *Deliver) bool {
	return x.GetSenderId() == m.GetKindId() && x.GetKind() == m.GetKind() && x.GetKindId() == 0 &&
		x.GetModulus() != 0 && x.GetModulus() <= m.GetModulus() && m.GetPartition()%x.GetModulus() == x.GetPartition()
}

// Taken returns the stream record that says that an epoch's messages were received up to number. The stream keeps the
// sender that it had first, because both halves of a split send the rest of their common epoch.
func Taken(tx *store.Tx, m *Deliver, epoch, number uint64) *Stream {
	x := &Stream{Kind: m.GetKind(), Partition: m.GetPartition(), Epoch: epoch, Number: number, Modulus: m.GetModulus(), SenderId: m.GetKindId()}
	if before := Received(tx, epoch); before.GetModulus() != 0 {
		x.Partition, x.Modulus, x.SenderId = before.GetPartition(), before.GetModulus(), before.GetSenderId()
	}
	return x
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Deliver) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps a late answer out of protoactor's log.
func (*Delivered) IgnoreDeadLetterLogging() {}
