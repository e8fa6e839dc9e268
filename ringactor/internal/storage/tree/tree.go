// Package tree implements a persistent sorted map: a change returns a new tree and leaves the old one as it was, so a
// copy costs nothing.
//
//	var names tree.Tree[id, string]
//	later := names.With(1, "one") // names is still empty
package tree

import (
	"cmp"
	"iter"
	"sort"
)

// Key is the constraint for the keys of a tree: they must have an order.
type Key[K any] interface{ Compare(K) int }

// Tree is a persistent AVL tree: With and Without return a new tree that shares all nodes with the old one except those on one path. The zero value is an empty tree.
type Tree[K Key[K], V any] struct{ root *node[K, V] }

// Root is a Tree without its methods, for the field of a type that other packages use. Go compiles the methods of a
// generic type again in every package that can reach the type, even through an unexported field. The zero value is
// an empty tree.
type Root[K Key[K], V any] Tree[K, V]

// Of returns the tree that a root holds.
func Of[K Key[K], V any](r Root[K, V]) Tree[K, V] { return Tree[K, V](r) }

// Root returns the tree in the form for a field.
func (t Tree[K, V]) Root() Root[K, V] { return Root[K, V](t) }

// node must have no methods, because a [Root] reaches it.
type node[K Key[K], V any] struct {
	key         K
	value       V
	left, right *node[K, V]
	height      int8
	size        int32 // with int, a node of a table would take 80 bytes instead of 64
}

// Len returns the number of entries.
func (t Tree[K, V]) Len() int { return int(count(t.root)) }

// Get returns the value of a key, and false if there is none.
func (t Tree[K, V]) Get(k K) (V, bool) {
	for b := t.root; b != nil; {
		switch c := k.Compare(b.key); {
		case c < 0:
			b = b.left
		case c > 0:
			b = b.right
		default:
			return b.value, true
		}
	}
	var none V
	return none, false
}

// Rank returns the number of entries whose keys are lower than k.
func (t Tree[K, V]) Rank(k K) int {
	rank := 0
	for b := t.root; b != nil; {
		if k.Compare(b.key) > 0 {
			rank += int(count(b.left)) + 1
			b = b.right
		} else {
			b = b.left
		}
	}
	return rank
}

// Ceiling returns the first entry with a key of k or above, and false if there is none.
func (t Tree[K, V]) Ceiling(k K) (key K, value V, ok bool) {
	for b := t.root; b != nil; {
		if k.Compare(b.key) > 0 {
			b = b.right
		} else {
			key, value, ok, b = b.key, b.value, true, b.left
		}
	}
	return key, value, ok
}

// Before returns the last entry with a key below k, and false if there is none.
func (t Tree[K, V]) Before(k K) (key K, value V, ok bool) {
	for b := t.root; b != nil; {
		if k.Compare(b.key) > 0 {
			key, value, ok, b = b.key, b.value, true, b.right
		} else {
			b = b.left
		}
	}
	return key, value, ok
}

// With returns a tree in which the key k is set to v.
func (t Tree[K, V]) With(k K, v V) Tree[K, V] {
	with, _, _ := t.Swap(k, v)
	return with
}

// Swap is like With, but also returns the key's previous value, and false if there was none.
func (t Tree[K, V]) Swap(k K, v V) (with Tree[K, V], old V, had bool) {
	root := insert(t.root, k, v, &old)
	return Tree[K, V]{root}, old, root.size == count(t.root)
}

// WithAll is like With for each of the keys, which must be ascending. It copies a node once, and not for each key below it.
func (t Tree[K, V]) WithAll(keys []K, values []V) Tree[K, V] {
	return Tree[K, V]{insertAll(t.root, keys, values)}
}

// Without returns a tree from which the key k is removed.
func (t Tree[K, V]) Without(k K) Tree[K, V] { return Tree[K, V]{remove(t.root, k)} }

// Replace returns a tree in which sorted entries replace those from first up to, but not including, end. Its cost depends on the number of new entries and the height of the tree.
func (t Tree[K, V]) Replace(first, end K, keys []K, values []V) Tree[K, V] {
	below, rest := split(t.root, first)
	_, above := split(rest, end)
	return Tree[K, V]{concat(concat(below, treeOf(keys, values)), above)}
}

// Below returns a tree with the entries whose keys are lower than k.
func (t Tree[K, V]) Below(k K) Tree[K, V] {
	below, _ := split(t.root, k)
	return Tree[K, V]{below}
}

// From iterates in order over the entries with a key of k or above.
func (t Tree[K, V]) From(k K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { walkFrom(t.root, k, yield) }
}

// All iterates over the entries in the order of their keys.
func (t Tree[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { walk(t.root, yield) }
}

// Same reports whether two trees are the same version. It is fast, but two trees that were built apart differ even if they have the same entries.
func (t Tree[K, V]) Same(o Tree[K, V]) bool { return t.root == o.root }

func count[K Key[K], V any](b *node[K, V]) int32 {
	if b == nil {
		return 0
	}
	return b.size
}

func depth[K Key[K], V any](b *node[K, V]) int8 {
	if b == nil {
		return 0
	}
	return b.height
}

func walk[K Key[K], V any](b *node[K, V], yield func(K, V) bool) bool {
	return b == nil || walk(b.left, yield) && yield(b.key, b.value) && walk(b.right, yield)
}

func walkFrom[K Key[K], V any](b *node[K, V], k K, yield func(K, V) bool) bool {
	if b == nil {
		return true
	}
	if k.Compare(b.key) > 0 {
		return walkFrom(b.right, k, yield)
	}
	return walkFrom(b.left, k, yield) && yield(b.key, b.value) && walk(b.right, yield)
}

func insert[K Key[K], V any](b *node[K, V], k K, v V, old *V) *node[K, V] {
	if b == nil {
		return &node[K, V]{key: k, value: v, height: 1, size: 1}
	}
	switch c := k.Compare(b.key); {
	case c < 0:
		return withLeft(b, insert(b.left, k, v, old))
	case c > 0:
		return withRight(b, insert(b.right, k, v, old))
	}
	*old = b.value
	return &node[K, V]{k, v, b.left, b.right, b.height, b.size}
}

func insertAll[K Key[K], V any](b *node[K, V], keys []K, values []V) *node[K, V] {
	if len(keys) == 0 {
		return b
	}
	if b == nil {
		return treeOf(keys, values)
	}
	below, found := sort.Find(len(keys), func(i int) int { return b.key.Compare(keys[i]) })
	k, v, above := b.key, b.value, below
	if found {
		k, v, above = keys[below], values[below], below+1
	}
	return join(k, v, insertAll(b.left, keys[:below], values[:below]), insertAll(b.right, keys[above:], values[above:]))
}

// withLeft returns b with another left subtree. Unless the subtree's height has changed, it doesn't read the right
// subtree, which is seldom in the processor's cache.
func withLeft[K Key[K], V any](b *node[K, V], left *node[K, V]) *node[K, V] {
	if depth(left) != depth(b.left) {
		return rebalance(b.key, b.value, left, b.right)
	}
	return &node[K, V]{b.key, b.value, left, b.right, b.height, b.size + count(left) - count(b.left)}
}

func withRight[K Key[K], V any](b *node[K, V], right *node[K, V]) *node[K, V] {
	if depth(right) != depth(b.right) {
		return rebalance(b.key, b.value, b.left, right)
	}
	return &node[K, V]{b.key, b.value, b.left, right, b.height, b.size + count(right) - count(b.right)}
}

func remove[K Key[K], V any](b *node[K, V], k K) *node[K, V] {
	if b == nil {
		return nil
	}
	switch c := k.Compare(b.key); {
	case c < 0:
		return withLeft(b, remove(b.left, k))
	case c > 0:
		return withRight(b, remove(b.right, k))
	}
	return concat(b.left, b.right)
}

// split returns a tree with the entries below a key, and one with the others.
func split[K Key[K], V any](b *node[K, V], k K) (below, rest *node[K, V]) {
	if b == nil {
		return nil, nil
	}
	if k.Compare(b.key) > 0 {
		if below, rest = split(b.right, k); rest == nil {
			return b, nil
		}
		return join(b.key, b.value, b.left, below), rest
	}
	if below, rest = split(b.left, k); below == nil {
		return nil, b
	}
	return below, join(b.key, b.value, rest, b.right)
}

// concat joins two trees. All keys in left must be lower than all keys in right.
func concat[K Key[K], V any](left, right *node[K, V]) *node[K, V] {
	if left == nil || right == nil {
		return cmp.Or(left, right)
	}
	next := right
	for next.left != nil {
		next = next.left
	}
	return join(next.key, next.value, left, remove(right, next.key))
}

func treeOf[K Key[K], V any](keys []K, values []V) *node[K, V] {
	if len(keys) == 0 {
		return nil
	}
	mid := len(keys) / 2
	return newNode(keys[mid], values[mid], treeOf(keys[:mid], values[:mid]), treeOf(keys[mid+1:], values[mid+1:]))
}

// join returns a balanced tree of a key and two subtrees of any height.
func join[K Key[K], V any](k K, v V, left, right *node[K, V]) *node[K, V] {
	switch {
	case depth(left) > depth(right)+1:
		return rebalance(left.key, left.value, left.left, join(k, v, left.right, right))
	case depth(right) > depth(left)+1:
		return rebalance(right.key, right.value, join(k, v, left, right.left), right.right)
	}
	return newNode(k, v, left, right)
}

// rebalance returns a balanced tree of a key and two subtrees whose heights differ by two at most.
func rebalance[K Key[K], V any](k K, v V, left, right *node[K, V]) *node[K, V] {
	switch {
	case depth(left) > depth(right)+1:
		if depth(left.left) >= depth(left.right) {
			return newNode(left.key, left.value, left.left, newNode(k, v, left.right, right))
		}
		mid := left.right
		return newNode(mid.key, mid.value, newNode(left.key, left.value, left.left, mid.left), newNode(k, v, mid.right, right))
	case depth(right) > depth(left)+1:
		if depth(right.right) >= depth(right.left) {
			return newNode(right.key, right.value, newNode(k, v, left, right.left), right.right)
		}
		mid := right.left
		return newNode(mid.key, mid.value, newNode(k, v, left, mid.left), newNode(right.key, right.value, mid.right, right.right))
	}
	return newNode(k, v, left, right)
}

func newNode[K Key[K], V any](k K, v V, left, right *node[K, V]) *node[K, V] {
	return &node[K, V]{
		key: k, value: v, left: left, right: right,
		height: 1 + max(depth(left), depth(right)), size: 1 + count(left) + count(right),
	}
}
