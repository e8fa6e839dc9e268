package effects

import (
	"iter"
	"math"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/tree"
)

// The places of items.
const (
	Outbox      = Place_PLACE_OUTBOX
	Inbox       = Place_PLACE_INBOX
	Activities  = Place_PLACE_ACTIVITIES
	DeadLetters = Place_PLACE_DEAD_LETTERS
	places      = DeadLetters + 1
)

// maxEpochs is how many epochs a partition remembers. Cursors of earlier ones are lost.
const maxEpochs = 64

// State is made of persistent trees: a copy is cheap, and doesn't change with its original. Callers
// must not change the records that it returns. The zero value is empty.
type State struct {
	last       uint64 // the highest number so far
	lastEvent  uint64
	dropped    uint64 // the number of the last event that was removed
	digest     uint64
	memory     int64
	eventBytes int64
	usage      [places]Usage

	epochs  tree.Tree[number, *Epoch] // by floor
	outbox  tree.Tree[number, *Item]
	items   tree.Tree[number, *Item] // of the other places
	streams tree.Tree[streamKey, *Stream]
	events  tree.Tree[number, *Event]
	holds   tree.Tree[number, *Hold]

	// Indexes.
	itemsByKey  tree.Tree[itemKey, *Item]
	schedule    tree.Tree[dueKey, *Item]
	eventsByKey tree.Tree[eventKey, *Event]
	unbound     tree.Tree[name, int] // counts the outgoing messages without the id of their kind
}

// Usage counts the items of one place.
type Usage struct {
	Count   int
	Bytes   int
	Failing int // those that have failed at least once
}

// Apply makes a change.
func (s *State) Apply(c *Change) {
	switch c := c.GetChange().(type) {
	case *Change_Begin:
		s.putEpoch(c.Begin)
	case *Change_Put:
		s.putItem(c.Put)
	case *Change_Remove:
		s.removeItem(c.Remove)
	case *Change_Stream:
		put(s, &s.streams, kindStream, keyOfStream(c.Stream), c.Stream)
	case *Change_Publish:
		s.putEvent(c.Publish)
	case *Change_DropEvents:
		s.dropEvents(c.DropEvents)
	case *Change_EndHold:
		remove(s, &s.holds, kindHold, number(c.EndHold))
	}
}

// PutHold adds or replaces a hold.
func (s *State) PutHold(h *Hold) { put(s, &s.holds, kindHold, number(h.GetId()), h) }

func put[K tree.Key[K], V records.Record](s *State, t *tree.Tree[K, V], kind byte, k K, v V) {
	if old, ok := t.Get(k); ok {
		s.forget(kind, old)
	}
	s.digest += records.Hash(kind, v)
	s.memory += memoryOf(kind, v)
	*t = t.With(k, v)
}

func remove[K tree.Key[K], V records.Record](s *State, t *tree.Tree[K, V], kind byte, k K) {
	if old, ok := t.Get(k); ok {
		s.forget(kind, old)
		*t = t.Without(k)
	}
}

func (s *State) forget(kind byte, r records.Record) {
	s.digest -= records.Hash(kind, r)
	s.memory -= memoryOf(kind, r)
}

// memoryOf estimates what a record takes with its messages and its nodes in the trees.
func memoryOf(kind byte, r records.Record) int64 {
	overhead := int64(192)
	switch kind {
	case kindItem:
		overhead = 640
	case kindEvent:
		overhead = 352
	}
	return overhead + records.HeapBytes(r.SizeVT())
}

// Memory estimates the bytes that the item takes in a state.
func (x *Item) Memory() int64 { return memoryOf(kindItem, x) }

// Memory estimates the bytes that the event takes in a state.
func (x *Event) Memory() int64 { return memoryOf(kindEvent, x) }

func (s *State) putEpoch(e *Epoch) {
	put(s, &s.epochs, kindEpoch, number(e.GetFloor()), e)
	s.last = max(s.last, e.GetFloor())
	if s.epochs.Len() > maxEpochs {
		remove(s, &s.epochs, kindEpoch, number(first(values(s.epochs.All())).GetFloor()))
	}
}

func (s *State) putItem(it *Item) {
	s.removeItem(it.GetNumber())
	s.last = max(s.last, it.GetNumber())
	s.count(it, 1)
	if it.GetPlace() == Outbox {
		put(s, &s.outbox, kindItem, number(it.GetNumber()), it)
		return
	}
	put(s, &s.items, kindItem, number(it.GetNumber()), it)
	s.itemsByKey = s.itemsByKey.With(keyOfItem(it), it)
	if at, ok := dueOf(it); ok {
		s.schedule = s.schedule.With(at, it)
	}
}

func (s *State) removeItem(n uint64) {
	it := s.Item(n)
	if it == nil {
		return
	}
	s.count(it, -1)
	s.forget(kindItem, it)
	if it.GetPlace() == Outbox {
		s.outbox = s.outbox.Without(number(n))
		return
	}
	s.items = s.items.Without(number(n))
	s.itemsByKey = s.itemsByKey.Without(keyOfItem(it))
	if at, ok := dueOf(it); ok {
		s.schedule = s.schedule.Without(at)
	}
}

func (s *State) count(it *Item, sign int) {
	if !it.GetPlace().valid() {
		return
	}
	u := &s.usage[it.GetPlace()]
	u.Count += sign
	u.Bytes += sign * it.SizeVT()
	if it.GetFailures() > 0 {
		u.Failing += sign
	}
	if it.GetPlace() != Outbox || it.GetKindId() != 0 {
		return
	}
	kind := name(it.GetOtherKind())
	if n, _ := s.unbound.Get(kind); n+sign > 0 {
		s.unbound = s.unbound.With(kind, n+sign)
	} else {
		s.unbound = s.unbound.Without(kind)
	}
}

func (x Place) valid() bool { return x >= Outbox && x < places }

// Last returns the highest number of an item or event so far.
func (s *State) Last() uint64 { return s.last }

// Memory estimates the bytes of all records.
func (s *State) Memory() int64 { return s.memory }

// Usage counts the items of a place.
func (s *State) Usage(p Place) Usage { return s.usage[p] }

// Epoch returns the present epoch, nil before the first.
func (s *State) Epoch() (last *Epoch) {
	for _, e := range s.epochs.All() {
		last = e
	}
	return last
}

// EpochByID returns an epoch. Of one that is forgotten it has only the id.
func (s *State) EpochByID(id uint64) *Epoch {
	for _, e := range s.epochs.All() {
		if e.GetId() == id {
			return e
		}
	}
	return &Epoch{Id: id}
}

// Item returns the item with a number, nil if there is none.
func (s *State) Item(n uint64) *Item {
	it, ok := s.outbox.Get(number(n))
	if !ok {
		it, _ = s.items.Get(number(n))
	}
	return it
}

// Outgoing iterates over the messages in the outbox with numbers above after.
func (s *State) Outgoing(after uint64) iter.Seq[*Item] {
	return values(s.outbox.From(number(after + 1)))
}

// Items iterates over the items outside of the outbox with numbers above after.
func (s *State) Items(after uint64) iter.Seq[*Item] { return values(s.items.From(number(after + 1))) }

// ItemsOf iterates over the items of a key outside of the outbox.
func (s *State) ItemsOf(key string) iter.Seq[*Item] {
	return while(s.itemsByKey.From(itemKey{key: key}), func(k itemKey) bool { return k.key == key })
}

// FirstInInbox returns the oldest message in the inbox between the same two keys as it, or nil.
func (s *State) FirstInInbox(it *Item) *Item {
	if s.usage[Inbox].Count == 0 {
		return nil
	}
	pair := itemKey{key: it.GetKey(), place: Inbox, otherKind: it.GetOtherKind(), otherKey: it.GetOtherKey()}
	return first(while(s.itemsByKey.From(pair), func(k itemKey) bool {
		k.number = 0
		return k == pair
	}))
}

// HasUnbound reports whether the outbox has messages to a kind that lack its id.
func (s *State) HasUnbound(kind string) bool {
	_, ok := s.unbound.Get(name(kind))
	return ok
}

// InboxLane is the lane of the messages in the inbox that wait for no other.
const InboxLane = ""

// Scheduled iterates over the items of a lane, the one that is due first at the start. The lane of
// an activity is the URL of its message's type.
func (s *State) Scheduled(lane string) iter.Seq[*Item] {
	return while(s.schedule.From(dueKey{lane: lane, dueMs: math.MinInt64}), func(k dueKey) bool { return k.lane == lane })
}

// ActivityLanes iterates over the lanes that have activities.
func (s *State) ActivityLanes() iter.Seq[string] {
	return func(yield func(string) bool) {
		for lane := InboxLane; ; {
			next := first(values(s.schedule.From(dueKey{lane: lane + "\x00", dueMs: math.MinInt64})))
			if next == nil {
				return
			}
			at, _ := dueOf(next)
			if lane = at.lane; !yield(lane) {
				return
			}
		}
	}
}

// Received returns the position of the messages from an epoch of another partition, or nil.
func (s *State) Received(epoch uint64) *Stream {
	x, _ := s.streams.Get(streamKey{epoch: epoch})
	return x
}

// Confirmed returns the position of the messages to a partition of a kind, or nil.
func (s *State) Confirmed(kind string, kindID uint64, partition uint32) *Stream {
	if x, _ := s.streams.Get(streamKey{kind: kind, partition: partition}); x.GetKindId() == kindID {
		return x
	}
	return nil
}

// HasMessages reports whether the partition has ever sent or received a message that could have
// taken effect. It never becomes false again, unless all those in the outbox are given up.
func (s *State) HasMessages() bool { return s.streams.Len()+s.outbox.Len() > 0 }

// Holds iterates over the holds.
func (s *State) Holds() iter.Seq[*Hold] { return values(s.holds.All()) }

// Hold returns a hold, nil if there is none.
func (s *State) Hold(id uint64) *Hold {
	h, _ := s.holds.Get(number(id))
	return h
}

// HoldCount returns the number of holds.
func (s *State) HoldCount() int { return s.holds.Len() }

// SameHolds reports whether two states have the same holds.
func (s *State) SameHolds(o *State) bool {
	for h := range s.Holds() {
		if other := o.Hold(h.GetId()); other == nil || other.GetRenewals() != h.GetRenewals() {
			return false
		}
	}
	return s.holds.Len() == o.holds.Len()
}
