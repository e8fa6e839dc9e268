package table

import (
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/tree"
)

// A record is what a cursor has found. ok is false at the end.
type record struct {
	key   string
	value []byte
	ok    bool
}

// A course says which keys a cursor visits, and in which order. Going forward it visits the key at
// which it starts, and going backward it doesn't.
type course struct {
	prefix   string
	backward bool
}

func (c course) precedes(a, b string) bool { return c.backward && a > b || !c.backward && a < b }

// beyond returns where to start in order to continue just past k, in the course's direction.
func (c course) beyond(k string) string {
	if c.backward {
		return k
	}
	return k + "\x00"
}

func firstIn[V any](in tree.Tree[key, V], c course, start string) (_ string, v V, ok bool) {
	var k key
	if c.backward {
		k, v, ok = in.Before(key(start))
	} else {
		k, v, ok = in.Ceiling(key(start))
	}
	return string(k), v, ok && strings.HasPrefix(string(k), c.prefix)
}

// A cursor iterates over a table by merging its changes in memory with the layer below, which is either
// frozen changes or the checkpoint. A put overrides a lower record with the same key, and deleted records
// are skipped. A cursor never goes back.
type cursor struct {
	course
	table Table

	put, hidden, below record // the next record of each source; below skips deleted records

	frozen *cursor // either frozen or stored reads the lower layer
	stored *reader
}

// begin moves the cursor to start, and returns the first record from there.
func (c *cursor) begin(start string) record {
	t := &c.table
	c.put.key, c.put.value, c.put.ok = firstIn(tree.Of(t.puts), c.course, start)
	c.hidden.key, _, c.hidden.ok = firstIn(tree.Of(t.hidden), c.course, start)
	switch {
	case t.below == nil || t.count == tree.Of(t.puts).Len():
	case t.below.frozen != nil:
		c.frozen = &cursor{table: *t.below.frozen, course: c.course}
		c.below = c.skipHidden(c.frozen.begin(start))
	default:
		c.stored = &reader{lower: t.below, course: c.course}
		c.below = c.skipHidden(c.stored.begin(start))
	}
	return c.next()
}

// pass advances the cursor past the key k, and returns the next record in the cursor's direction.
func (c *cursor) pass(k string) record {
	if c.put.ok && !c.precedes(k, c.put.key) {
		c.put.key, c.put.value, c.put.ok = firstIn(tree.Of(c.table.puts), c.course, c.beyond(k))
	}
	if c.below.ok && !c.precedes(k, c.below.key) {
		c.below = c.skipHidden(c.passBelow(k))
	}
	return c.next()
}

func (c *cursor) next() record {
	if c.put.ok && (!c.below.ok || !c.precedes(c.below.key, c.put.key)) {
		return c.put
	}
	return c.below
}

func (c *cursor) passBelow(k string) record {
	if c.hidden.ok && !c.precedes(k, c.hidden.key) {
		c.hidden.key, _, c.hidden.ok = firstIn(tree.Of(c.table.hidden), c.course, c.beyond(k))
	}
	if c.frozen != nil {
		return c.frozen.pass(k)
	}
	return c.stored.pass(k)
}

func (c *cursor) isHidden(r record) bool { return r.ok && c.hidden.ok && r.key == c.hidden.key }

// skipHidden returns the first record of the lower layer, from r on, that the table hasn't deleted.
func (c *cursor) skipHidden(r record) record {
	if !c.isHidden(r) {
		return r
	}
	known, from := &c.table.below.marks, origin{r.key, c.backward}
	last, count := known.farthest(from, c.table.hidden)
	for r = c.passBelow(last); c.isHidden(r); r = c.passBelow(r.key) {
		count++
		known.note(from, count, r.key)
	}
	return r
}
