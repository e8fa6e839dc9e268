package budget

import (
	"cmp"
	"slices"
	"sync/atomic"
)

// pool is a sum of bytes that replicas reduce with snapshots. The ledger's lock guards it.
type pool struct {
	shares []*share // in the order in which they were added
	total  uint64
	asked  uint64 // the part of total whose replicas were asked to reduce it
}

// share is the part of one replica.
type share struct {
	bytes uint64
	asked atomic.Bool // also read without the lock
	wake  func()
}

func (p *pool) set(s *share, bytes uint64) {
	p.total += bytes - s.bytes
	if s.asked.Load() {
		p.asked += bytes - s.bytes
	}
	s.bytes = bytes
}

// reduced sets a share and ends the request to reduce it.
func (p *pool) reduced(s *share, bytes uint64) {
	if s.asked.Swap(false) {
		p.asked -= s.bytes
	}
	p.set(s, bytes)
}

func (p *pool) remove(s *share) {
	p.reduced(s, 0)
	p.shares = slices.DeleteFunc(p.shares, func(o *share) bool { return o == s })
}

func (p *pool) allAsked() []*share {
	return slices.DeleteFunc(slices.Clone(p.shares), func(s *share) bool { return !s.asked.Load() })
}

// limit asks the largest shares to shrink if those that were not asked exceed a mark, and returns
// them. It goes a quarter below the mark, so that the shares are sorted rarely.
func (p *pool) limit(mark uint64) (asked []*share) {
	if p.total-p.asked <= mark {
		return nil
	}
	largestFirst := func(a, b *share) int { return cmp.Compare(b.bytes, a.bytes) }
	for _, s := range slices.SortedStableFunc(slices.Values(p.shares), largestFirst) {
		if p.total-p.asked <= mark-mark/4 {
			break
		}
		if !s.asked.Swap(true) {
			p.asked += s.bytes
			asked = append(asked, s)
		}
	}
	return asked
}
