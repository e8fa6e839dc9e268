package effects

import (
	"iter"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/table"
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

// State is made of persistent trees and tables: a copy is cheap, and doesn't change with its original. Callers
// must not change the records that it returns. The zero value is empty.
type State struct {
	last       uint64 // the highest number so far
	lastEvent  uint64
	dropped    uint64 // the number of the last event that was removed
	digest     uint64
	memory     int64
	eventBytes int64
	usage      [places]Usage

	// These are few, and always in memory.
	epochs  tree.Tree[number, *Epoch] // by floor
	streams tree.Tree[streamKey, *Stream]
	holds   tree.Tree[number, *Hold]
	unbound tree.Tree[name, int] // counts the outgoing messages without the id of their kind

	// By number.
	outbox table.Table
	items  table.Table // of the other places
	events table.Table

	// Indexes, whose keys end with a number.
	itemsByKey  table.Table
	schedule    table.Table
	eventsByKey table.Table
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
	case *Change_RemoveEvent:
		s.removeEvent(c.RemoveEvent)
	case *Change_Inherit:
		s.last, s.lastEvent, s.dropped = c.Inherit.GetLast(), c.Inherit.GetLastEvent(), c.Inherit.GetDropped()
	case *Change_Forget:
		s.forgetHistory()
	}
}

// PutHold adds or replaces a hold.
func (s *State) PutHold(h *Hold) { put(s, &s.holds, kindHold, number(h.GetId()), h) }

func put[K tree.Key[K], V records.Record](s *State, t *tree.Tree[K, V], kind byte, k K, v V) {
	if old, ok := t.Get(k); ok {
		s.forget(kind, old)
	}
	s.digest += records.Hash(kind, v)
	s.memory += memoryOf(kind, v.SizeVT())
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
	s.memory -= memoryOf(kind, r.SizeVT())
}

// store adds a record whose number is not in the table.
func (s *State) store(t *table.Table, kind byte, n uint64, r records.Record) {
	encoded := records.Encode(r)
	t.Put(keyOfNumber(n), encoded)
	s.digest += records.HashEncoded(kind, encoded)
	s.memory += memoryOf(kind, len(encoded))
}

// take removes a record and returns it, or false if there is none.
func (s *State) take(t *table.Table, kind byte, n uint64) ([]byte, bool) {
	encoded, ok := t.Delete(keyOfNumber(n))
	if ok {
		s.digest -= records.HashEncoded(kind, encoded)
		s.memory -= memoryOf(kind, len(encoded))
	}
	return encoded, ok
}

// memoryOf estimates what a record of a size takes with its keys and those of its indexes.
// Checkpoints store the sums, so it is a format.
func memoryOf(kind byte, size int) int64 {
	overhead := int64(192)
	if kind == kindItem {
		overhead = 320
	}
	return overhead + records.HeapBytes(size)
}

// Memory estimates the bytes that the item takes in a state.
func (x *Item) Memory() int64 { return memoryOf(kindItem, x.SizeVT()) }

// Memory estimates the bytes that the event takes in a state.
func (x *Event) Memory() int64 { return memoryOf(kindEvent, x.SizeVT()) }

func (s *State) putEpoch(e *Epoch) {
	put(s, &s.epochs, kindEpoch, number(e.GetFloor()), e)
	s.last = max(s.last, e.GetFloor())
	if s.epochs.Len() > maxEpochs {
		remove(s, &s.epochs, kindEpoch, number(first(values(s.epochs.All())).GetFloor()))
	}
}

func (s *State) putItem(it *Item) {
	if it.GetNumber() <= s.last {
		s.removeItem(it.GetNumber())
	}
	s.last = max(s.last, it.GetNumber())
	s.count(it, 1)
	if it.GetPlace() == Outbox {
		s.store(&s.outbox, kindItem, it.GetNumber(), it)
		return
	}
	s.store(&s.items, kindItem, it.GetNumber(), it)
	s.itemsByKey.Put(keyOfItem(it), nil)
	if at, ok := dueOf(it); ok {
		s.schedule.Put(at, nil)
	}
}

func (s *State) removeItem(n uint64) {
	encoded, ok := s.take(&s.outbox, kindItem, n)
	if !ok {
		if encoded, ok = s.take(&s.items, kindItem, n); !ok {
			return
		}
	}
	it := decodeItem("", encoded)
	if s.count(it, -1); it.GetPlace() == Outbox {
		return
	}
	s.itemsByKey.Delete(keyOfItem(it))
	if at, ok := dueOf(it); ok {
		s.schedule.Delete(at)
	}
}

func decodeItem(_ string, encoded []byte) *Item { return records.Decode(encoded, &Item{}) }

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
	key := keyOfNumber(n)
	encoded, ok := s.outbox.Get(key)
	if !ok {
		if encoded, ok = s.items.Get(key); !ok {
			return nil
		}
	}
	return decodeItem(key, encoded)
}

// Outgoing iterates over the messages in the outbox with numbers above after.
func (s *State) Outgoing(after uint64) iter.Seq[*Item] {
	return mapped(s.outbox.Range("", keyOfNumber(after+1)), decodeItem)
}

// Items iterates over the items outside of the outbox with numbers above after.
func (s *State) Items(after uint64) iter.Seq[*Item] {
	return mapped(s.items.Range("", keyOfNumber(after+1)), decodeItem)
}

// ItemsOf iterates over the items of a key outside of the outbox.
func (s *State) ItemsOf(key string) iter.Seq[*Item] { return s.itemsWith(prefixOf(key)) }

func (s *State) itemsWith(prefix table.Key) iter.Seq[*Item] {
	was := *s
	return mapped(s.itemsByKey.Range(prefix.String(), ""), func(key string, _ []byte) *Item { return was.Item(numberAtEnd(key)) })
}

// FirstInInbox returns the oldest message in the inbox between the same two keys as it, or nil.
func (s *State) FirstInInbox(it *Item) *Item {
	if s.usage[Inbox].Count == 0 {
		return nil
	}
	return first(s.itemsWith(keyOfPair(it, Inbox)))
}

// HasUnbound reports whether the outbox has messages to a kind that lack its id.
func (s *State) HasUnbound(kind string) bool {
	_, ok := s.unbound.Get(name(kind))
	return ok
}

// InboxLane is the lane of the messages in the inbox that wait for no other.
const InboxLane = ""

// Scheduled iterates over the numbers of a lane's items and the times at which they are due, the
// earliest first. The lane of an activity is the URL of its message's type.
func (s *State) Scheduled(lane string) iter.Seq2[uint64, int64] {
	return func(yield func(number uint64, dueMs int64) bool) {
		if s.schedule.Len() == 0 {
			return
		}
		prefix := prefixOf(lane).String()
		for key := range s.schedule.Range(prefix, "") {
			if !yield(numberAtEnd(key), table.Int(key[len(prefix):])) {
				return
			}
		}
	}
}

// ActivityLanes iterates over the lanes that have activities.
func (s *State) ActivityLanes() iter.Seq[string] {
	return func(yield func(string) bool) {
		for lane := InboxLane; s.usage[Activities].Count > 0; {
			key, _, ok := s.schedule.From(prefixOf(lane + "\x00").String())
			if !ok {
				return
			}
			if lane = table.Text(key); !yield(lane) {
				return
			}
		}
	}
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
