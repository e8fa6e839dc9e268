// Package writertable remembers the last appends of each writer of a log, so that a leader recognizes a repeat without
// reading the log, however much others have written since. It is pure: package segments feeds and stores it.
package writertable

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// StampsPerWriter is how many stamps the table keeps for each writer. A producer has at most five appends in flight.
	// If a truncation removes all five, an older stamp still tells the writer's last sequence.
	StampsPerWriter = 8
	// RemovedPerWriter is how many stamps of a writer's removed batches a log keeps outside of its table.
	// It is part of the stored format, so never raise it. A log that finds fewer stamps than this assumes that it has them all.
	// With a higher value it would assume that of older files too, and could store a repeat a second time.
	RemovedPerWriter = 5
	// idleWriters is how many writers of each sort stay although a search could no longer find them.
	idleWriters = 4096
)

// Count is a number of writers. Those with a single append are counted apart, so that they never push out lasting ones.
type Count struct{ Lasting, Single int }

// Max limits one table. A window has no room for more writers of a single append.
var Max = Count{Lasting: 1 << 14, Single: Window / batchOverhead}

// Stamp is the sequence of an append, and its place in the log.
type Stamp struct {
	Sequence uint64
	At       topic.Position
	Events   uint32
}

// End returns the position after the append.
func (s Stamp) End() topic.Position {
	return topic.Position{Epoch: s.At.Epoch, Offset: s.At.Offset + uint64(s.Events)}
}

// Table describes a log up to some position. It also tracks what it doesn't know, so that neither a limit nor damage
// makes it deny an append that was stored. It isn't safe for concurrent use.
type Table struct {
	writers         map[uint64]*writer
	lasting, single queue
	limit           Count
	window          window

	// through is the end of the last batch that was added.
	through topic.Position
	// A writer may have been evicted if its last batch ends at or before forgotten.
	forgotten topic.Position
	// Batches up to unseen may have been missed, so a writer may have gone on after a stamp from before there.
	unseen topic.Position
	// isBest means that no other replica has seen those batches either.
	isBest bool
}

// writer is what the table knows of one writer, and its links in the queue for eviction.
type writer struct {
	id uint64
	// stamps contains all of the writer's batches that end after since, oldest first. A truncation can leave none.
	stamps []Stamp
	since  topic.Position

	queue        *queue
	older, newer *writer
}

// end returns a position after which the table has seen no batch of the writer.
func (w *writer) end() topic.Position {
	if len(w.stamps) == 0 {
		return w.since
	}
	return w.stamps[len(w.stamps)-1].End()
}

// New returns the table of an empty log.
func New() *Table { return &Table{writers: map[uint64]*writer{}, limit: Max} }

// Through returns the position up to which the table describes its log.
func (t *Table) Through() topic.Position { return t.through }

// Count returns the number of writers.
func (t *Table) Count() Count { return Count{t.lasting.length, t.single.length} }

// Unseen returns the position up to which batches were missed, and whether another replica may know them.
func (t *Table) Unseen() (_ topic.Position, needsRepair bool) {
	return t.unseen, t.unseen != (topic.Position{}) && !t.isBest
}

// GiveUpRepair notes that no replica has a better table.
func (t *Table) GiveUpRepair() { t.isBest = true }

// Add notes the log's next batch, whose body has so many bytes. It ignores a batch that it has already passed.
func (t *Table) Add(id uint64, s Stamp, bodySize int) {
	if !isAfter(s.End(), t.through) {
		return
	}
	t.SkipTo(s.At)
	t.through = s.End()
	if s.Events > 0 {
		t.window.advance(t.through, Weight(bodySize, s.Events))
		t.remember(id, s)
		t.evict()
	}
}

// SkipTo moves on to a position. Any events on the way count as unseen.
func (t *Table) SkipTo(p topic.Position) {
	if p.Offset > t.through.Offset {
		t.unseen = p
		t.isBest = false
	}
	t.through = latest(t.through, p)
}

// Removed is the stamp of a batch before the log's start.
type Removed struct {
	Writer uint64
	Stamp
}

// AddRemoved moves on to the log's start. It gets the last RemovedPerWriter batches of each writer up to there, oldest first.
func (t *Table) AddRemoved(batches []Removed, start topic.Position) {
	counts := map[uint64]int{}
	for _, b := range batches {
		if !isAfter(b.End(), t.through) {
			continue
		}
		w := t.remember(b.Writer, b.Stamp)
		counts[b.Writer]++
		if counts[b.Writer] == RemovedPerWriter { // earlier ones may have been left out
			w.stamps = slices.Delete(w.stamps, 0, len(w.stamps)-RemovedPerWriter)
			w.since = w.stamps[0].At
		}
	}
	t.through = start
	t.evict()
}

func (t *Table) remember(id uint64, s Stamp) *writer {
	w := t.writers[id]
	if w == nil {
		w = &writer{id: id, since: t.forgotten}
		t.writers[id] = w
		t.single.push(w)
	} else {
		w.queue.remove(w)
		t.lasting.push(w)
	}
	if len(w.stamps) == StampsPerWriter {
		w.since = w.stamps[0].End()
		w.stamps = slices.Delete(w.stamps, 0, 1)
	}
	w.stamps = append(w.stamps, s)
	return w
}

// SetLimit evicts the writers beyond a number, now and later.
func (t *Table) SetLimit(limit Count) {
	t.limit = Count{min(limit.Lasting, Max.Lasting), min(limit.Single, Max.Single)}
	t.evict()
}

func (t *Table) evict() {
	t.evictFrom(&t.lasting, t.limit.Lasting)
	t.evictFrom(&t.single, t.limit.Single)
}

// evictFrom keeps the writers that a search would find, if the limit allows. Otherwise new writers would need that search.
func (t *Table) evictFrom(q *queue, limit int) {
	for q.length > limit || q.length > idleWriters && !isAfter(q.oldest.end(), t.window.reach()) {
		t.forgotten = latest(t.forgotten, q.oldest.end())
		t.remove(q.oldest)
	}
}

func (t *Table) remove(w *writer) {
	w.queue.remove(w)
	delete(t.writers, w.id)
}

// Rewind takes back the batches that end after a position. It returns the end of the last stamp that is left.
func (t *Table) Rewind(to topic.Position) (last topic.Position) {
	for _, w := range t.all() {
		w.stamps = slices.DeleteFunc(w.stamps, func(s Stamp) bool { return isAfter(s.End(), to) })
		w.since = earliest(w.since, to)
		if len(w.stamps) > 0 {
			last = latest(last, w.end())
		} else if !isAfter(w.since, t.forgotten) {
			t.remove(w)
		}
	}
	t.through = earliest(t.through, to)
	t.forgotten = earliest(t.forgotten, to)
	t.unseen = earliest(t.unseen, to)
	t.window.rewind(to)
	return last
}

// all returns the lasting writers and then the others, each in the order of their eviction.
func (t *Table) all() []*writer {
	all := make([]*writer, 0, len(t.writers))
	for _, q := range []*queue{&t.lasting, &t.single} {
		for w := q.oldest; w != nil; w = w.newer {
			all = append(all, w)
		}
	}
	return all
}

// queue orders writers by their last appends. The links are in the writers, so an append allocates nothing for it.
type queue struct {
	oldest, newest *writer
	length         int
}

func (q *queue) push(w *writer) {
	w.queue = q
	w.older, w.newer = q.newest, nil
	if q.newest == nil {
		q.oldest = w
	} else {
		q.newest.newer = w
	}
	q.newest = w
	q.length++
}

func (q *queue) remove(w *writer) {
	if w.older == nil {
		q.oldest = w.newer
	} else {
		w.older.newer = w.newer
	}
	if w.newer == nil {
		q.newest = w.older
	} else {
		w.newer.older = w.older
	}
	q.length--
}

func isAfter(a, b topic.Position) bool { return storage.Compare(a, b) > 0 }

func latest(a, b topic.Position) topic.Position {
	if isAfter(a, b) {
		return a
	}
	return b
}

func earliest(a, b topic.Position) topic.Position {
	if isAfter(a, b) {
		return b
	}
	return a
}
