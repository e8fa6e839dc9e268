package tree

// Diff calls visit, in the order of the keys, for each key whose value differs between two trees. A missing value is
// the zero value. It stops when visit returns false.
//
// It skips the subtrees that both share. So if one tree was made from the other, the time depends on the number of
// changes and the height, and not on the size.
func Diff[K Key[K], V comparable](before, after Tree[K, V], visit func(k K, before, after V) bool) {
	var none V
	a, b := make(remainder[K, V], 0, 64).push(before.root), make(remainder[K, V], 0, 64).push(after.root)
	for more := true; more && len(a)+len(b) > 0; {
		x, y := a.top(), b.top()
		switch {
		case x == y:
			a, b = a[:len(a)-1], b[:len(b)-1]
		case x.whole && (!y.whole || x.size >= y.size):
			a = a.open()
		case y.whole:
			b = b.open()
		case y.node == nil || x.node != nil && x.key.Compare(y.key) < 0:
			more, a = visit(x.key, x.value, none), a[:len(a)-1]
		case x.node == nil || x.key.Compare(y.key) > 0:
			more, b = visit(y.key, none, y.value), b[:len(b)-1]
		default:
			more, a, b = x.value == y.value || visit(x.key, x.value, y.value), a[:len(a)-1], b[:len(b)-1]
		}
	}
}

// remainder is a stack of what remains of a tree, with the lowest keys on top.
type remainder[K Key[K], V any] []piece[K, V]

// piece is a whole subtree, or only the entry at its root.
type piece[K Key[K], V any] struct {
	*node[K, V]
	whole bool
}

func (w remainder[K, V]) top() piece[K, V] {
	if len(w) == 0 {
		return piece[K, V]{}
	}
	return w[len(w)-1]
}

func (w remainder[K, V]) push(subtree *node[K, V]) remainder[K, V] {
	if subtree == nil {
		return w
	}
	return append(w, piece[K, V]{subtree, true})
}

// open replaces the subtree on top by its three parts.
func (w remainder[K, V]) open() remainder[K, V] {
	root := w.top().node
	return append(w[:len(w)-1].push(root.right), piece[K, V]{root, false}).push(root.left)
}
