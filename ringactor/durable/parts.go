package durable

import (
	"iter"

	"github.com/hupe1980/rivven-cluster/internal/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/collections"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/table"
)

// The records that a split copies or removes travel in parts, which are entries within an entry.
// Each record in a part sets or removes something, so it doesn't matter what a state had before.

const (
	// partBytes is the size after which a part gets no further record.
	partBytes = 256 << 10
	// A step of a walk ends when it has looked at so many records, or bytes.
	stepRecords = 2048
	stepBytes   = 512 << 10
)

// parts collects records. They must be added in the order in which an entry applies them.
type parts struct {
	all     []*Entry
	size    int                     // of the last one
	written *collections.Collection // that of the last write
}

// with returns the part that gets a record of a size.
func (p *parts) with(size int) *Entry {
	if len(p.all) == 0 || p.size >= partBytes {
		p.all, p.size = append(p.all, &Entry{}), 0
	}
	p.size += size + recordBytes
	return p.all[len(p.all)-1]
}

func (p *parts) addKey(k *Key) {
	e := p.with(k.SizeVT())
	e.Keys = append(e.Keys, k)
}

func (p *parts) closeSession(node uint64) {
	e := p.with(0)
	e.Closed = append(e.Closed, node)
}

// addAnswer adds a session if reply is nil, and otherwise an answer to the last session.
func (p *parts) addAnswer(node, incarnation, upTo uint64, reply *Reply) {
	e := p.with(reply.SizeVT())
	if n := len(e.Answered); n == 0 || reply == nil {
		e.Answered = append(e.Answered, &Answered{NodeId: node, Incarnation: incarnation, UpTo: upTo})
	}
	if a := e.Answered[len(e.Answered)-1]; reply != nil {
		a.Replies = append(a.Replies, reply)
	}
}

func (p *parts) addID(id *RequestID) {
	e := p.with(id.SizeVT())
	e.Ids = append(e.Ids, id)
}

func (p *parts) removeReminder(id *ReminderID) {
	e := p.with(0)
	e.Removed = append(e.Removed, id)
}

func (p *parts) addReminder(r *Reminder) {
	e := p.with(r.SizeVT())
	e.Added = append(e.Added, r)
}

func (p *parts) addEffect(c *effects.Change) {
	e := p.with(c.SizeVT())
	e.Effects = append(e.Effects, c)
}

func (p *parts) clearItems(key, collection string) {
	e := p.with(len(key) + len(collection))
	e.Items = append(e.Items, &collections.Change{Key: key, Collection: collection, Clear: true})
}

// addWrite adds a write with the type of its collection, which the child may lack so far.
func (p *parts) addWrite(c *collections.Collection, w *collections.Write) {
	e := p.with(w.SizeVT())
	if p.written != c || len(e.Items) == 0 {
		e.Items = append(e.Items, &collections.Change{Key: c.GetKey(), Collection: c.GetName(), Type: c.GetType(), Numbered: c.GetNumbered()})
		p.written, p.size = c, p.size+c.SizeVT()
	}
	last := e.Items[len(e.Items)-1]
	last.Writes = append(last.Writes, w)
}

// changesOf returns what an entry has done to the records that a child gets. after is the state
// behind it. Events must stay in order, so they are left out until all are copied.
//
// The child gets all sessions and the whole outbox: an answer has no key, and a receiver takes the
// messages of an epoch only in the order of their numbers.
func changesOf(e *Entry, after *State, child *effects.Share, events bool) []*Entry {
	var p parts
	for _, k := range e.GetKeys() {
		if child.Owns(k.GetKey()) {
			p.addKey(k)
		}
	}
	for _, node := range e.GetClosed() {
		p.closeSession(node)
	}
	for _, a := range e.GetAnswered() {
		p.addAnswer(a.GetNodeId(), a.GetIncarnation(), a.GetUpTo(), nil)
		for _, reply := range a.GetReplies() {
			p.addAnswer(a.GetNodeId(), a.GetIncarnation(), a.GetUpTo(), reply)
		}
	}
	for _, id := range e.GetIds() {
		if child.Owns(id.GetKey()) {
			p.addID(after.withAnswer(id))
		}
	}
	for _, key := range e.GetCancelled() {
		part := p.with(len(key))
		part.Cancelled = append(part.Cancelled, key)
	}
	for _, id := range e.GetRemoved() {
		p.removeReminder(id)
	}
	for _, r := range e.GetAdded() {
		if child.Owns(r.GetKey()) {
			p.addReminder(r)
		}
	}
	for _, c := range e.GetEffects() {
		put, event := c.GetPut(), c.GetPublish()
		if put != nil && goesToChild(put, child) || event != nil && events && child.Owns(event.GetKey()) || c.GetRemove()+c.GetDropEvents() != 0 {
			p.addEffect(c)
		}
	}
	for _, c := range e.GetItems() {
		if child.Owns(c.GetKey()) {
			p.addItems(c)
		}
	}
	return p.all
}

func goesToChild(it *effects.Item, child *effects.Share) bool {
	return it.GetPlace() == effects.Outbox || it.GetKey() != "" && child.Owns(it.GetKey())
}

func (p *parts) addItems(change *collections.Change) {
	if change.GetClear() {
		p.clearItems(change.GetKey(), change.GetCollection())
	}
	c := &collections.Collection{Key: change.GetKey(), Name: change.GetCollection(), Type: change.GetType(), Numbered: change.GetNumbered()}
	for _, w := range change.GetWrites() {
		p.addWrite(c, w)
	}
}

// stage is one sort of records in a walk.
type stage uint8

const (
	itemStage stage = iota // the inbox, activities and dead letters, which a sweep should stop soon
	outboxStage
	reminderStage
	keyStage
	idStage
	collectionStage
	sessionStage
	eventStage
	walkEnded
)

// walk goes through the records of a state in bounded steps. The state may change between two.
type walk struct {
	stage  stage
	from   string // the key in a table
	name   string // of an item in that collection
	node   uint64 // of a session
	number uint64 // the last one so far: of an item, an event, or an answer in that session

	size      int // of the last step, in records
	left      int // in this step
	bytesLeft int
	low       *lowered.Limits
}

// step calls visit for the stages until it is used up. Steps grow from one record, so that the
// small states of simulations are interrupted like large ones.
func (w *walk) step(visit func()) {
	w.size = min(max(2*w.size, 1), w.low.Int(lowered.StepRecords, stepRecords))
	w.left, w.bytesLeft = w.size, stepBytes
	for w.stage < walkEnded {
		if visit(); w.isUsedUp() {
			return
		}
		*w = walk{stage: w.stage + 1, size: w.size, left: w.left, bytesLeft: w.bytesLeft, low: w.low}
	}
}

func (w *walk) isUsedUp() bool { return w.left <= 0 || w.bytesLeft <= 0 }

// count notes a record that was looked at, and reports whether the step goes on.
func (w *walk) count(size int) bool {
	w.left--
	w.bytesLeft -= size
	return !w.isUsedUp()
}

// table visits the next records of a table.
func (w *walk) table(t *table.Table, visit func(key string, encoded []byte)) {
	for key, encoded := range t.Range("", w.from) {
		if visit(key, encoded); !w.count(len(encoded)) {
			w.from = key + "\x00"
			return
		}
	}
}

// numbered visits the next items or events.
func numbered[R interface {
	GetNumber() uint64
	SizeVT() int
}](w *walk, all iter.Seq[R], visit func(R)) {
	for r := range all {
		visit(r)
		if w.number = r.GetNumber(); !w.count(r.SizeVT()) {
			return
		}
	}
}

// copyStep returns the next records that a child gets.
func (w *walk) copyStep(s *State, child *effects.Share) []*Entry {
	var p parts
	state := s.effectState()
	copyItem := func(it *effects.Item) {
		if goesToChild(it, child) {
			p.addEffect(effects.Put(it))
		}
	}
	w.step(func() {
		switch w.stage {
		case itemStage:
			numbered(w, state.Items(w.number), copyItem)
		case outboxStage:
			numbered(w, state.Outgoing(w.number), copyItem)
		case reminderStage:
			w.table(&s.reminders, func(_ string, encoded []byte) {
				if r := records.Decode(encoded, &Reminder{}); child.Owns(r.GetKey()) {
					p.addReminder(r)
				}
			})
		case keyStage:
			w.table(&s.keys, func(key string, encoded []byte) {
				if child.Owns(key) {
					p.addKey(&Key{Key: key, State: stateIn(encoded)})
				}
			})
		case idStage:
			w.table(&s.ids, func(key string, encoded []byte) {
				if child.Owns(table.Text(key)) {
					p.addID(records.Decode(encoded, &RequestID{}))
				}
			})
		case collectionStage:
			w.copyCollections(&p, &s.collections, child)
		case sessionStage:
			w.copySessions(&p, s)
		default:
			numbered(w, state.Events("", w.number), func(e *effects.Event) {
				if child.Owns(e.GetKey()) {
					p.addEffect(effects.Publish(e))
				}
			})
		}
	})
	return p.all
}

func (w *walk) copyCollections(p *parts, s *collections.State, child *effects.Share) {
	for place, c := range s.From(w.from) {
		if place != w.from {
			w.from, w.name = place, ""
		}
		if child.Owns(c.GetKey()) {
			for name, value := range s.Range(c, collections.Range{Name: w.name}) {
				p.addWrite(c, &collections.Write{Name: []byte(name), Value: value})
				if w.name = name + "\x00"; !w.count(len(name) + len(value)) {
					return
				}
			}
		}
		if w.from, w.name = place+"\x00", ""; !w.count(c.SizeVT()) {
			return
		}
	}
}

func (w *walk) copySessions(p *parts, s *State) {
	for node, x := range s.sessions.From(nodeID(w.node)) {
		if uint64(node) != w.node {
			w.node, w.number = uint64(node), 0
		}
		p.addAnswer(w.node, x.GetIncarnation(), x.GetUpTo(), nil)
		for id, a := range s.answers.From(answerID{w.node, w.number + 1}) {
			if id.node != w.node {
				break
			}
			p.addAnswer(w.node, x.GetIncarnation(), x.GetUpTo(), a.GetReply())
			if w.number = id.number; !w.count(a.SizeVT()) {
				return
			}
		}
	}
}

// sweepStep returns the next removals of records that are not of a share. A child that is being
// filled keeps nothing. Any other partition keeps its outbox, which it still has to send.
func (w *walk) sweepStep(s *State, share *effects.Share) []*Entry {
	var p parts
	state, all := s.effectState(), share.GetFilledBy() != 0
	removeItem := func(it *effects.Item) {
		if !share.Owns(it.GetKey()) {
			p.addEffect(effects.Remove(it.GetNumber()))
		}
	}
	w.step(func() {
		switch w.stage {
		case itemStage:
			numbered(w, state.Items(w.number), removeItem)
		case outboxStage:
			if all {
				numbered(w, state.Outgoing(w.number), removeItem)
			}
		case reminderStage:
			w.table(&s.reminders, func(_ string, encoded []byte) {
				if r := records.Decode(encoded, &Reminder{}); !share.Owns(r.GetKey()) {
					p.removeReminder(r.GetId())
				}
			})
		case keyStage:
			w.table(&s.keys, func(key string, _ []byte) {
				if !share.Owns(key) {
					p.addKey(&Key{Key: key})
				}
			})
		case idStage:
			w.table(&s.ids, func(key string, encoded []byte) {
				if !share.Owns(table.Text(key)) {
					id, e := records.Decode(encoded, &RequestID{}), p.with(len(key))
					e.Forgotten = append(e.Forgotten, &RequestID{Key: id.GetKey(), Id: id.GetId()})
				}
			})
		case collectionStage:
			for place, c := range s.collections.From(w.from) {
				if !share.Owns(c.GetKey()) {
					p.clearItems(c.GetKey(), c.GetName())
				}
				if w.from = place + "\x00"; !w.count(c.SizeVT()) {
					return
				}
			}
		case sessionStage:
			for node := range s.sessions.All() {
				if all {
					p.closeSession(uint64(node))
				}
			}
		default:
			numbered(w, state.Events("", w.number), func(e *effects.Event) {
				if !share.Owns(e.GetKey()) {
					p.addEffect(effects.RemoveEvent(e.GetNumber()))
				}
			})
		}
	})
	return p.all
}
