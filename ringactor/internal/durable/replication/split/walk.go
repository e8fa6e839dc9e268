package split

import (
	"sync"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// A step of a walk ends when it has looked at so many records or bytes, or when its parts have
// stepPartsBytes. These then fit into one Fill, or into an entry beside the turns of a batch.
const (
	stepRecords    = 2048
	stepBytes      = 4 << 20
	stepPartsBytes = fillBytes * 7 / 8
)

// stage describes how a walk handles one table: how to add a record, or its removal, to the parts.
type stage struct {
	table *store.Declaration
	put   func(p *parts, encoded []byte)
	drop  func(p *parts, at string, encoded []byte)
	// copyAll and dropAll replace the generic loop for a table whose records have dependent records, such as a
	// collection's items.
	copyAll, dropAll func(w *walk, p *parts, tx *store.Tx, share *keymap.Share)
}

// urgentStages is the number of stages that come before the keys' states. They cover pending work and reminders.
const urgentStages = 3

// stages lists every table that a split copies or sweeps. Only the tables of the first releases are named here, because
// their records have fields of their own in an entry.
var stages = sync.OnceValue(func() []stage {
	all := []stage{
		pendingStage(messages.KeptTable), // first, so that a sweep soon stops the activities of keys that have moved
		pendingStage(messages.OutboxTable),
		reminderStage, keyStage, idStage, collectionStage, sessionStage,
	}
	for _, d := range store.PlainTables() {
		all = append(all, stage{
			table: d,
			put:   func(p *parts, encoded []byte) { p.addRecord(d.PutOf(encoded)) },
			drop:  func(p *parts, at string, _ []byte) { p.addRecord(d.DeleteOf(at)) },
		})
	}
	// Events must reach the child in order, so new events are passed on only once the walk has ended. That is why their
	// table must be the last stage.
	return append(all, eventStage)
})

// walk is a position in a pass over all records of a partition, table by table, in steps of limited size. The state may
// change between two steps.
type walk struct {
	stage  int
	from   string // where to continue in the stage's table
	name   string // where to continue within a collection of items
	node   uint64 // the session in which to continue
	number uint64 // the last answer so far in that session

	size      int // the last step's limit, in records
	left      int // records that this step may still visit
	bytesLeft int
	parts     *parts // what this step has collected
	low       *lowered.Limits
}

func (w *walk) ended() bool { return w.stage == len(stages()) }

// step calls visit for one stage after the other until the step reaches a limit, and returns the collected parts. Steps
// grow from one record, so that the small states of simulations are interrupted like large ones.
func (w *walk) step(visit func(*parts, stage)) []*entry.Entry {
	p := &parts{}
	w.size = min(max(2*w.size, 1), w.low.Int(lowered.StepRecords, stepRecords))
	w.left, w.bytesLeft, w.parts = w.size, stepBytes, p
	for !w.ended() {
		visit(p, stages()[w.stage])
		if w.isUsedUp() {
			break
		}
		*w = walk{stage: w.stage + 1, size: w.size, left: w.left, bytesLeft: w.bytesLeft, parts: p, low: w.low}
	}
	w.parts = nil
	return p.all
}

func (w *walk) isUsedUp() bool {
	return w.left <= 0 || w.bytesLeft <= 0 || w.parts.bytes >= stepPartsBytes
}

// count charges a visited record to the limits of the current step, and reports whether the step may visit more.
func (w *walk) count(size int) bool {
	w.left--
	w.bytesLeft -= size
	return !w.isUsedUp()
}

// rows visits a table's records from where the walk has stopped, until the current step reaches a limit.
func (w *walk) rows(rows *table.Table, visit func(at string, encoded []byte)) {
	for at, encoded := range rows.Range("", w.from) {
		visit(at, encoded)
		if !w.count(len(encoded)) {
			w.from = at + "\x00"
			return
		}
	}
}

// copyStep takes one step of the walk, and returns the visited records that belong to the child, packed into entry parts.
func (w *walk) copyStep(tx *store.Tx, child *keymap.Share) []*entry.Entry {
	return w.step(func(p *parts, s stage) {
		if s.copyAll != nil {
			s.copyAll(w, p, tx, child)
			return
		}
		w.rows(s.table.Rows(tx), func(at string, encoded []byte) {
			if s.table.GoesTo(child, at, encoded) {
				s.put(p, encoded)
			}
		})
	})
}

// sweepStep takes one step of the walk, and returns entry parts that delete the visited records which the partition
// doesn't keep.
func (w *walk) sweepStep(tx *store.Tx, share *keymap.Share) []*entry.Entry {
	return w.step(func(p *parts, s stage) {
		switch {
		case s.table.KeepsAll(share):
		case s.dropAll != nil:
			s.dropAll(w, p, tx, share)
		default:
			w.rows(s.table.Rows(tx), func(at string, encoded []byte) {
				if !s.table.Keeps(share, at, encoded) {
					s.drop(p, at, encoded)
				}
			})
		}
	})
}
