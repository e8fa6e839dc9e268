package records

import (
	"math"
	"slices"
	"sort"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// maxPageWeight limits the records of an answer, except that there is always room for one.
const maxPageWeight = 2 << 20

// match is a record that the filter has kept.
type match struct {
	record client.Record
	weight int
	rank   int64
	part   *part
	// epoch is the leader epoch in which the record was stored.
	epoch uint64
}

// merge collects the first matches of all partitions, in the order of their ranks.
//
// It holds no more than one page, however many partitions there are. A match that loses its place goes back to its
// partition, whose position moves back to it, so a later page finds it again. Say that a forward read wants two
// records, and the numbers are times:
//
//	partition 0 is read   1 4 6   the page has 1 4; partition 0 goes on at 6
//	partition 1 is read   2 5     the page has 1 2; partition 0 goes on at 4, and partition 1 at 5
//
// The ranks within a partition never fall, so a partition always gets back the last match that it has given.
type merge struct {
	cursor  *cursor
	limit   int
	matches []*match
	weight  int
	// cutoff is the rank from which on a match would find no room.
	cutoff int64
}

func newMerge(c *cursor, limit int) *merge {
	return &merge{cursor: c, limit: limit, cutoff: math.MaxInt64}
}

// add takes the next match of a partition whose position has just passed it. It reports false if that partition has
// got it back, and must not be read further.
func (m *merge) add(found *match) bool {
	if found.rank >= m.cutoff {
		m.giveBack(found)
		return false
	}
	at := sort.Search(len(m.matches), func(i int) bool { return m.matches[i].rank > found.rank })
	m.matches = slices.Insert(m.matches, at, found)
	m.weight += found.weight
	for len(m.matches) > m.limit || len(m.matches) > 1 && m.weight > maxPageWeight {
		m.cutoff = m.dropLast()
	}
	if len(m.matches) == m.limit {
		m.cutoff = m.matches[m.limit-1].rank
	}
	return at < len(m.matches)
}

func (m *merge) dropLast() (rank int64) {
	last := m.matches[len(m.matches)-1]
	m.matches = slices.Delete(m.matches, len(m.matches)-1, len(m.matches))
	m.weight -= last.weight
	m.giveBack(last)
	return last.rank
}

func (m *merge) giveBack(found *match) {
	found.part.rank = found.rank
	found.part.epoch = found.epoch
	found.part.waitsFor = noObstacle
	if m.cursor.isBackward {
		found.part.to = found.record.Offset + 1
	} else {
		found.part.from = found.record.Offset
		found.part.to = max(found.part.to, found.part.from) // a loss may have shortened the part since
	}
}

// finish returns the matches that no unread record can precede, and gives the others back.
func (m *merge) finish() []client.Record {
	if next := m.cursor.next(); next != nil {
		for unread := next.rank; len(m.matches) > 0 && m.matches[len(m.matches)-1].rank > unread; {
			m.dropLast()
		}
	}
	records := make([]client.Record, len(m.matches))
	for i := range m.matches {
		records[i] = m.matches[i].record
	}
	return records
}
