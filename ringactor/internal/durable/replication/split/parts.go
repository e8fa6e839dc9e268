package split

import (
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// The records that a split copies or removes travel in parts, which are entries within an entry.
// Each record in a part sets or removes something, so it doesn't matter what a state had before.

// partBytes is the size after which a part gets no further record.
const partBytes = 256 << 10

// parts packs records into parts of about partBytes each. Records must be added in the order in which an
// entry applies them.
type parts struct {
	all     []*entry.Entry
	size    int               // bytes in the last part
	bytes   int               // bytes in all parts
	written *items.Collection // the collection of the last write
}

// with returns the part to which a record of the given size is to be added. It starts a new part if the last is full.
func (p *parts) with(size int) *entry.Entry {
	if len(p.all) == 0 || p.size >= partBytes {
		p.all, p.size = append(p.all, &entry.Entry{}), 0
	}
	p.size += size + entry.RecordBytes
	p.bytes += size + entry.RecordBytes
	return p.all[len(p.all)-1]
}

func (p *parts) addKey(k *keystates.Key) {
	e := p.with(k.SizeVT())
	e.Keys = append(e.Keys, k)
}

func (p *parts) closeSession(node uint64) {
	e := p.with(0)
	e.Closed = append(e.Closed, node)
}

// addAnswer begins the record of a node's session if reply is nil. Otherwise it appends the reply to the session that
// was added last.
func (p *parts) addAnswer(node, incarnation, upTo uint64, reply *protocol.Reply, keyHash uint32) {
	e := p.with(reply.SizeVT())
	if n := len(e.Answered); n == 0 || reply == nil {
		e.Answered = append(e.Answered, &replies.Answered{NodeId: node, Incarnation: incarnation, UpTo: upTo})
	}
	if a := e.Answered[len(e.Answered)-1]; reply != nil {
		a.Append(reply, keyHash)
	}
}

func (p *parts) addID(id *replies.RequestID) {
	e := p.with(id.SizeVT())
	e.Ids = append(e.Ids, id)
}

func (p *parts) removeReminder(id *reminders.ReminderID) {
	e := p.with(0)
	e.Removed = append(e.Removed, id)
}

func (p *parts) addReminder(r *reminders.Reminder) {
	e := p.with(r.SizeVT())
	e.Added = append(e.Added, r)
}

func (p *parts) addEffect(c *entry.Change) {
	e := p.with(c.SizeVT())
	e.Effects = append(e.Effects, c)
}

func (p *parts) addRecord(c *store.Change) {
	e := p.with(c.SizeVT())
	e.Records = append(e.Records, c)
}

func (p *parts) clearItems(key, collection string) {
	e := p.with(len(key) + len(collection))
	e.Items = append(e.Items, &items.Change{Key: key, Collection: collection, Clear: true})
}

// addWrite adds the write of an item. It includes the type of the item's collection, because the child may have to
// create that collection.
func (p *parts) addWrite(c *items.Collection, w *items.Write) {
	e := p.with(w.SizeVT())
	if p.written != c || len(e.Items) == 0 {
		e.Items = append(e.Items, &items.Change{Key: c.GetKey(), Collection: c.GetName(), Type: c.GetType(), Numbered: c.GetNumbered()})
		p.written, p.size = c, p.size+c.SizeVT()
	}
	last := e.Items[len(e.Items)-1]
	last.Writes = append(last.Writes, w)
}

// changesOf returns those changes of a parent's log entry that concern the child. after is the parent's state after the
// entry. Events must arrive in order, so withEvents is false until all older events are copied.
func changesOf(e *entry.Entry, after *store.Tx, child *keymap.Share, withEvents bool) []*entry.Entry {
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
		p.addAnswer(a.GetNodeId(), a.GetIncarnation(), a.GetUpTo(), nil, 0)
		for i, reply := range a.GetReplies() {
			p.addAnswer(a.GetNodeId(), a.GetIncarnation(), a.GetUpTo(), reply, a.KeyHashAt(i))
		}
	}
	for _, id := range e.GetIds() {
		if child.Owns(id.GetKey()) {
			p.addID(replies.WithAnswer(after, id))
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
		if put != nil && goesToChild(put, child) || event != nil && withEvents && child.Owns(event.GetKey()) || c.GetRemove()+c.GetDropEvents()+c.GetRemoveEvent() != 0 {
			p.addEffect(c)
		}
	}
	for _, c := range e.GetItems() {
		if child.Owns(c.GetKey()) {
			p.addItems(c)
		}
	}
	for _, c := range e.GetRecords() {
		if c.GoesTo(child) {
			p.addRecord(c)
		}
	}
	return p.all
}

func goesToChild(it *messages.Pending, child *keymap.Share) bool {
	return it.GetPlace() == messages.Outbox || it.GetKey() != "" && child.Owns(it.GetKey())
}

func (p *parts) addItems(change *items.Change) {
	if change.GetClear() {
		p.clearItems(change.GetKey(), change.GetCollection())
	}
	c := &items.Collection{Key: change.GetKey(), Name: change.GetCollection(), Type: change.GetType(), Numbered: change.GetNumbered()}
	for _, w := range change.GetWrites() {
		p.addWrite(c, w)
	}
}
