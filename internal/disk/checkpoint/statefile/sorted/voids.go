package sorted

import (
	"cmp"
	"slices"
	"sort"
)

// maxVoids bounds what a tree remembers. Walks over further tombstones lead to a merge.
const maxVoids = 64

// A void is a range of keys in which a walk has found many tombstones and no record. A queue leaves
// one in front of its first record, and later walks jump over it.
type void struct {
	from, to   string // to is not in it
	tombstones int
}

// voids are in order, and don't overlap. Their methods return copies.
type voids []void

// around returns the void in which a key lies, or nil.
func (all voids) around(key []byte) *void {
	i := sort.Search(len(all), func(i int) bool { return all[i].to > string(key) })
	if i < len(all) && all[i].from <= string(key) {
		return &all[i]
	}
	return nil
}

// with joins a void with those that it touches.
func (all voids) with(added void) voids {
	next := make(voids, 0, len(all)+1)
	for _, v := range all {
		if v.to < added.from || v.from > added.to {
			next = append(next, v)
		} else {
			added = void{min(v.from, added.from), max(v.to, added.to), v.tombstones + added.tombstones}
		}
	}
	return append(next, added).largest()
}

// largest sorts in place, and keeps the voids that save most.
func (all voids) largest() voids {
	if len(all) > maxVoids {
		slices.SortStableFunc(all, func(a, b void) int { return cmp.Compare(b.tombstones, a.tombstones) })
		all = all[:maxVoids]
	}
	slices.SortFunc(all, func(a, b void) int { return cmp.Compare(a.from, b.from) })
	return all
}

// A filling carries voids over a commit. Of a void that gets records, the parts before the first
// record and after the last one remain.
type filling struct {
	passed, ahead voids
	entered       bool // the first void ahead has got a record
}

// put must be called in the order of the keys.
func (f *filling) put(key string) {
	for len(f.ahead) > 0 && f.ahead[0].to <= key {
		f.passed, f.ahead, f.entered = append(f.passed, f.ahead[0]), f.ahead[1:], false
	}
	if len(f.ahead) == 0 || key < f.ahead[0].from {
		return
	}
	v := &f.ahead[0]
	if !f.entered {
		v.tombstones /= 2
		f.passed, f.entered = append(f.passed, void{v.from, key, v.tombstones}), true
	}
	v.from = key + "\x00"
}

func (f *filling) remaining() voids {
	return slices.DeleteFunc(slices.Concat(f.passed, f.ahead), func(v void) bool { return v.from >= v.to }).largest()
}
