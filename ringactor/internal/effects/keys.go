package effects

import (
	"cmp"
	"iter"
	"strings"
)

type number uint64

// Compare orders by number.
func (k number) Compare(o number) int { return cmp.Compare(k, o) }

type name string

// Compare orders by name.
func (k name) Compare(o name) int { return strings.Compare(string(k), string(o)) }

type itemKey struct {
	key       string
	place     Place
	otherKind string
	otherKey  string
	number    uint64
}

func keyOfItem(it *Item) itemKey {
	return itemKey{it.GetKey(), it.GetPlace(), it.GetOtherKind(), it.GetOtherKey(), it.GetNumber()}
}

// Compare keeps the items between two keys together.
func (k itemKey) Compare(o itemKey) int {
	return cmp.Or(strings.Compare(k.key, o.key), cmp.Compare(k.place, o.place),
		strings.Compare(k.otherKind, o.otherKind), strings.Compare(k.otherKey, o.otherKey), cmp.Compare(k.number, o.number))
}

type dueKey struct {
	lane   string
	dueMs  int64
	number uint64
}

// dueOf returns an item's place in the schedule, and false if it has none.
func dueOf(it *Item) (dueKey, bool) {
	at := dueKey{InboxLane, it.GetDueMs(), it.GetNumber()}
	if it.GetPlace() == Activities {
		at.lane = it.GetMessage().GetTypeUrl()
		return at, true
	}
	return at, it.GetPlace() == Inbox && !it.GetWaits()
}

// Compare orders by lane and time.
func (k dueKey) Compare(o dueKey) int {
	return cmp.Or(strings.Compare(k.lane, o.lane), cmp.Compare(k.dueMs, o.dueMs), cmp.Compare(k.number, o.number))
}

// streamKey has the epoch of a stream that is received, or the receiver of one that is sent.
type streamKey struct {
	epoch     uint64
	kind      string
	partition uint32
}

func keyOfStream(x *Stream) streamKey {
	if x.GetKindId() == 0 {
		return streamKey{epoch: x.GetEpoch()}
	}
	return streamKey{kind: x.GetKind(), partition: x.GetPartition()}
}

// Compare orders by all fields.
func (k streamKey) Compare(o streamKey) int {
	return cmp.Or(cmp.Compare(k.epoch, o.epoch), strings.Compare(k.kind, o.kind), cmp.Compare(k.partition, o.partition))
}

type eventKey struct {
	key    string
	number uint64
}

// Compare orders by key and number.
func (k eventKey) Compare(o eventKey) int {
	return cmp.Or(strings.Compare(k.key, o.key), cmp.Compare(k.number, o.number))
}

func values[K, V any](all iter.Seq2[K, V]) iter.Seq[V] {
	return while(all, func(K) bool { return true })
}

// while iterates over the values up to the first key that doesn't match.
func while[K, V any](all iter.Seq2[K, V], match func(K) bool) iter.Seq[V] {
	return func(yield func(V) bool) {
		for k, v := range all {
			if !match(k) || !yield(v) {
				return
			}
		}
	}
}

func first[V any](all iter.Seq[*V]) *V {
	for v := range all {
		return v
	}
	return nil
}
