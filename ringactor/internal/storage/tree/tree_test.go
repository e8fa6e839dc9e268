package tree

import (
	"maps"
	"testing"

	"pgregory.net/rapid"
)

type intKey int

func (k intKey) Compare(o intKey) int { return int(k) - int(o) }

func TestTreeIsAPersistentSortedMap(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		var current Tree[intKey, int]
		model := map[intKey]int{}
		type version struct {
			tree  Tree[intKey, int]
			model map[intKey]int
		}
		var versions []version
		for step := range rapid.IntRange(0, 120).Draw(rt, "steps") {
			k := intKey(rapid.IntRange(0, 40).Draw(rt, "key"))
			switch rapid.IntRange(0, 8).Draw(rt, "change") {
			case 0, 1:
				current = current.Without(k)
				delete(model, k)
			case 2:
				end := k + intKey(rapid.IntRange(0, 40).Draw(rt, "length"))
				var keys []intKey
				var values []int
				for next := k; next < end; next++ {
					delete(model, next)
					if next <= 40 && rapid.Bool().Draw(rt, "kept") {
						keys, values, model[next] = append(keys, next), append(values, step), step
					}
				}
				current = current.Replace(k, end, keys, values)
			case 8:
				var keys []intKey
				var values []int
				for ; k <= 40; k += intKey(rapid.IntRange(1, 20).Draw(rt, "gap")) {
					keys, values, model[k] = append(keys, k), append(values, step+int(k)), step+int(k)
				}
				current = current.WithAll(keys, values)
			case 7:
				current = current.Below(k)
				maps.DeleteFunc(model, func(other intKey, _ int) bool { return other >= k })
			case 6:
				with, old, had := current.Swap(k, step)
				if want, has := model[k]; old != want || had != has {
					rt.Fatalf("key %d had %d, %v, want %d, %v", k, old, had, want, has)
				}
				current, model[k] = with, step
			default:
				current = current.With(k, step)
				model[k] = step
			}
			if step%10 == 0 {
				old := map[intKey]int{}
				for k, v := range model {
					old[k] = v
				}
				versions = append(versions, version{current, old})
			}
		}
		for _, v := range append(versions, version{current, model}) {
			checkTree(rt, v.tree, v.model)
		}
	})
}

func checkTree(t *rapid.T, tr Tree[intKey, int], model map[intKey]int) {
	if tr.Len() != len(model) {
		t.Fatalf("%d keys, want %d", tr.Len(), len(model))
	}
	last, seen := intKey(-1), 0
	for k, v := range tr.All() {
		if k <= last || model[k] != v {
			t.Fatalf("key %d with %d after key %d, want value %d", k, v, last, model[k])
		}
		if tr.Rank(k) != seen || tr.Rank(k+1) != seen+1 {
			t.Fatalf("key %d has rank %d and the next one %d, want %d and one more", k, tr.Rank(k), tr.Rank(k+1), seen)
		}
		last = k
		seen++
	}
	if seen != len(model) {
		t.Fatalf("walked %d keys of %d", seen, len(model))
	}
	for from := range intKey(42) {
		want := 0
		for k := range model {
			if k >= from {
				want++
			}
		}
		got := 0
		for k := range tr.From(from) {
			if k < from {
				t.Fatalf("from %d came %d", from, k)
			}
			got++
		}
		if got != want {
			t.Fatalf("from %d came %d keys, want %d", from, got, want)
		}
		if v, ok := tr.Get(from); ok != (model[from] != 0 || has(model, from)) || v != model[from] {
			t.Fatalf("key %d is %d %t", from, v, ok)
		}
	}
	if !balanced(tr.root) {
		t.Fatal("the tree is out of balance")
	}
}

func has(m map[intKey]int, k intKey) bool { _, ok := m[k]; return ok }

func balanced(b *node[intKey, int]) bool {
	if b == nil {
		return true
	}
	d := depth(b.left) - depth(b.right)
	return d >= -1 && d <= 1 && b.height == 1+max(depth(b.left), depth(b.right)) && balanced(b.left) && balanced(b.right)
}
