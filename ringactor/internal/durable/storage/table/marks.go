package table

import (
	"sort"
	"sync"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/tree"
)

const (
	markEvery = 8    // records from one mark to the next
	maxMarks  = 8192 // for each table and checkpoint
)

// marks let a search skip long runs of records that were deleted since the checkpoint, as at the head of a queue.
// Searches leave the marks, so a delete doesn't have to look at neighbouring records.
//
// A mark says how many records the lower layer contains between two keys. That layer is immutable, so all versions of
// the table share their marks. If a version has deleted that many keys in the range, it has deleted them all, and can
// skip the range.
type marks struct {
	mu    sync.Mutex
	from  map[origin][]string // the keys of each markEvery-th record
	count int
}

// An origin is the deleted record at which a search began to skip, with the search's direction. [marks] count from there.
type origin struct {
	key      string
	backward bool
}

// farthest returns the farthest marked key up to which all records from the origin on are deleted, and the number of
// these records. The record at the origin must be deleted.
func (m *marks) farthest(from origin, deleted tree.Root[key, struct{}]) (last string, count int) {
	hidden := tree.Of(deleted)
	m.mu.Lock()
	all := m.from[from]
	m.mu.Unlock()
	n := sort.Search(len(all), func(i int) bool {
		low, high := key(min(from.key, all[i])), key(max(from.key, all[i]))
		_, reached := hidden.Get(key(all[i]))
		return !reached || hidden.Rank(high)-hidden.Rank(low)+1 < (i+1)*markEvery
	})
	if n == 0 {
		return from.key, 1
	}
	return all[n-1], n * markEvery
}

// note records that k is the key of the count-th record from an origin. Only every markEvery-th key is kept.
func (m *marks) note(from origin, count int, k string) {
	if count%markEvery != 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.from == nil || m.count > maxMarks {
		m.from, m.count = map[origin][]string{}, 0
	}
	if len(m.from[from])+1 == count/markEvery {
		m.from[from] = append(m.from[from], k)
		m.count++
	}
}
