package sorted

import (
	"errors"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// tombstonesPerSearch is how many tombstones a walk passes in the time that it searches one layer.
const tombstonesPerSearch = 8

// tree is the [stored.Tree] of one commit. Merges give it other layouts with the same records.
type tree struct {
	file   *File
	layout atomic.Pointer[layout] // nil once it has ended
	voids  atomic.Pointer[voids]
}

func newTree(f *File, all layers, known voids) *tree {
	t := &tree{file: f}
	t.layout.Store(heldLayout(all))
	t.voids.Store(&known)
	return t
}

// end lets the reads in progress finish, and fails all others. t may be nil.
func (t *tree) end() {
	if t == nil {
		return
	}
	if l := t.layout.Swap(nil); l != nil {
		l.release()
	}
}

func (t *tree) hold() (*layout, error) {
	for {
		l := t.layout.Load()
		if l == nil {
			return nil, stored.ErrRetired
		}
		if l.tryHold() {
			return l, nil
		}
	}
}

func (t *tree) Get(key string) (value []byte, ok bool, err error) { return t.get(key, cached) }

func (t *tree) Warm(key string) bool {
	_, _, err := t.get(key, probing)
	return !errors.Is(err, errCold)
}

func (t *tree) get(key string, how access) (value []byte, ok bool, err error) {
	l, err := t.hold()
	if err != nil {
		return nil, false, err
	}
	defer l.release()
	return l.get(key, how)
}

func (t *tree) Walk(span stored.Span, visit func(k, v []byte) bool) error {
	return t.walk(span, cached, visit)
}

func (t *tree) Scan(span stored.Span, visit func(k, v []byte) bool) error {
	return t.walk(span, scanning, visit)
}

// WarmSpan stops at the oldest layer with an entry in the span. Newer layers are smaller and were written later, so
// they are more likely to be in memory, and looking at them would cost a block each.
func (t *tree) WarmSpan(span stored.Span) bool {
	l, err := t.hold()
	if err != nil {
		return true // a read fails without waiting
	}
	defer l.release()
	t.file.newSearches.Add(1)
	for i := range l.layers {
		c := cursor{layer: &l.layers[i], how: probing, by: 1}
		if err := c.seek(span); err != nil || c.key != nil && string(c.key) < span.To {
			return !errors.Is(err, errCold)
		}
	}
	return true
}

func (t *tree) walk(span stored.Span, how access, visit func(k, v []byte) bool) error {
	l, err := t.hold()
	if err != nil {
		return err
	}
	defer l.release()
	u := newUnion(l.layers, span.Backward, how)
	defer u.close()
	t.file.newSearches.Add(1)
	for err = u.seek(span); err == nil && u.first() != nil; {
		switch c := u.first(); {
		case c.deleted:
			err = t.skipTombstones(u)
		case visit(c.key, c.value):
			err = u.step()
		default:
			return nil
		}
	}
	return err
}

// skipTombstones moves to the next record, and remembers the way if it was long.
func (t *tree) skipTombstones(u *union) (err error) {
	known, first, last, steps := *t.voids.Load(), u.first().key, []byte(nil), 0
	for c := u.first(); c != nil && c.deleted; c = u.first() {
		last, steps = c.key, steps+1
		switch v := known.around(c.key); {
		case v == nil:
			err = u.step()
		case u.span.Backward:
			err = u.seek(stored.Span{From: u.span.From, To: v.from, Backward: true})
		default:
			err = u.seek(stored.Span{From: v.to, To: u.span.To})
		}
		if err != nil {
			return err
		}
	}
	if steps >= t.file.dir.sizes.stretch {
		if u.span.Backward {
			first, last = last, first
		}
		t.voids.Store(new(t.voids.Load().with(void{string(first), string(last) + "\x00", steps}))) // of two walks at once, one may be forgotten
		t.file.newSearches.Add(uint64(steps / tombstonesPerSearch))
	}
	return nil
}
