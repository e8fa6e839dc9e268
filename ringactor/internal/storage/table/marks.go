package table

import (
	"sort"
	"sync"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/tree"
)

const (
	markEvery = 8    // records
	maxMarks  = 8192 // of one checkpoint of a table
)

// marks let a search jump over the records that a queue has lost since the checkpoint, although
// deleting a record doesn't look at its neighbours.
//
// A mark says how many records lie below a table between two keys. That is true for all versions of
// the table, so they share their marks. A version that hides just as many keys there hides them all.
type marks struct {
	mu    sync.Mutex
	from  map[origin][]string // the keys of each markEvery-th record
	count int
}

// An origin is the record with which counting begins.
type origin struct {
	key      string
	backward bool
}

// farthest returns the last known record up to which all are hidden, and their number. The record at
// the origin must be hidden.
func (m *marks) farthest(from origin, hidden tree.Tree[key, struct{}]) (last string, count int) {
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

// note learns that a key is that of the count-th record from an origin.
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
