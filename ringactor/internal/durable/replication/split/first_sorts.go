package split

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/events"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// This file says how a split copies and removes the types of records from the first releases. Stored logs have
// this encoding, and the file doesn't grow: new types use plain tables, which walk.go and [changesOf] handle
// generically.

func pendingStage(t *store.Table[*messages.Pending]) stage {
	return stage{
		table: t.Declaration,
		put:   func(p *parts, encoded []byte) { p.addEffect(entry.Put(t.Decode(encoded))) },
		drop:  func(p *parts, at string, _ []byte) { p.addEffect(entry.Remove(epochs.NumberAtEnd(at))) },
	}
}

var (
	reminderStage = stage{
		table: reminders.Table.Declaration,
		put:   func(p *parts, encoded []byte) { p.addReminder(reminders.Table.Decode(encoded)) },
		drop:  func(p *parts, _ string, encoded []byte) { p.removeReminder(reminders.Table.Decode(encoded).GetId()) },
	}
	keyStage = stage{
		table: keystates.Table.Declaration,
		put:   func(p *parts, encoded []byte) { p.addKey(keystates.Table.Decode(encoded)) },
		drop:  func(p *parts, key string, _ []byte) { p.addKey(&keystates.Key{Key: key}) },
	}
	idStage = stage{
		table: replies.RequestIDs.Declaration,
		put:   func(p *parts, encoded []byte) { p.addID(replies.RequestIDs.Decode(encoded)) },
		drop: func(p *parts, at string, encoded []byte) {
			id, e := replies.RequestIDs.Decode(encoded), p.with(len(at))
			e.Forgotten = append(e.Forgotten, &replies.RequestID{Key: id.GetKey(), Id: id.GetId()})
		},
	}
	collectionStage = stage{
		table:   items.Collections.Declaration,
		copyAll: copyCollections,
		drop: func(p *parts, _ string, encoded []byte) {
			c := items.Collections.Decode(encoded)
			p.clearItems(c.GetKey(), c.GetName())
		},
	}
	// The child gets all sessions, because a stored answer need not say which key gave it.
	sessionStage = stage{table: replies.Sessions.Declaration, copyAll: copySessions, dropAll: closeSessions}
	eventStage   = stage{
		table: events.Table.Declaration,
		put:   func(p *parts, encoded []byte) { p.addEffect(entry.Publish(events.Table.Decode(encoded))) },
		drop:  func(p *parts, at string, _ []byte) { p.addEffect(entry.RemoveEvent(epochs.NumberAtEnd(at))) },
	}
)

func copyCollections(w *walk, p *parts, tx *store.Tx, child *keymap.Share) {
	for at, encoded := range items.Collections.Rows(tx).Range("", w.from) {
		if at != w.from {
			w.from, w.name = at, ""
		}
		if items.Collections.GoesTo(child, at, encoded) {
			c := items.Collections.Decode(encoded)
			for name, value := range items.In(tx, c, items.Range{Name: w.name}) {
				p.addWrite(c, &items.Write{Name: []byte(name), Value: value})
				w.name = name + "\x00"
				if !w.count(len(name) + len(value)) {
					return
				}
			}
		}
		w.from, w.name = at+"\x00", ""
		if !w.count(len(encoded)) {
			return
		}
	}
}

func copySessions(w *walk, p *parts, tx *store.Tx, _ *keymap.Share) {
	for x := range replies.SessionsFrom(tx, w.node) {
		if x.GetNodeId() != w.node {
			w.node, w.number = x.GetNodeId(), 0
		}
		p.addAnswer(w.node, x.GetIncarnation(), x.GetUpTo(), nil, 0)
		for a := range replies.AnswersAfter(tx, w.node, w.number) {
			p.addAnswer(w.node, x.GetIncarnation(), x.GetUpTo(), a.GetReply(), a.GetKeyHash())
			w.number = a.GetReply().GetNumber()
			if !w.count(a.SizeVT()) {
				return
			}
		}
	}
}

func closeSessions(_ *walk, p *parts, tx *store.Tx, _ *keymap.Share) {
	for x := range replies.SessionsFrom(tx, 0) {
		p.closeSession(x.GetNodeId())
	}
}

// historyOf returns the parts that give a child its parent's epochs, counters and progress in exchanging messages. So
// the child accepts no message twice, and watchers can go on with the event cursors that they got from the parent.
func historyOf(parent *store.Tx) []*entry.Entry {
	var p parts
	for _, c := range entry.History(parent) {
		p.addEffect(c)
	}
	return p.all
}

// EndsCopy reports whether a part carries the parent's counters, which the parent sends only after all of the child's
// records.
func EndsCopy(part *entry.Entry) bool {
	return slices.ContainsFunc(part.GetEffects(), func(c *entry.Change) bool { return c.GetInherit() != nil })
}
