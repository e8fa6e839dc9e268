package topiclog

import (
	"math/bits"
	"sync"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// All readers of a client share pageBudget equally, because events may arrive for all of them at once. Those that
// are known to have events waiting share loanBudget as well.
const pageBudget, loanBudget = 32 << 20, 32 << 20

// shareOf returns one reader's part of a budget. It divides by the next power of two above the number of readers, so 4
// to 7 readers get an eighth each. Readers then tend to ask for the same page, which a leader sends only once.
func shareOf(budget, readers int) int { return budget >> bits.Len(uint(readers)) }

// readRoom lends memory to readers that are behind, so that a crowd of idle readers doesn't shrink their pages.
// A reader that may wait at the end of a log never has a loan.
type readRoom struct {
	// mu guards all fields.
	mu              sync.Mutex
	borrowers, lent int
	// ends has a recent end of the logs in which a reader was behind. It saves each Fetch the round trip to find that out.
	ends map[topic.Key]uint64
}

// loan is one reader's part of a readRoom. An open loan may have no bytes, but makes the others take less next time.
type loan struct {
	isOpen bool
	bytes  int
}

func (r *readRoom) lend(l *loan, want int) {
	r.repay(l)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.borrowers++
	*l = loan{isOpen: true, bytes: min(want, shareOf(loanBudget, r.borrowers), loanBudget-r.lent)}
	r.lent += l.bytes
}

func (r *readRoom) repay(l *loan) {
	if !l.isOpen {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.borrowers--
	r.lent -= l.bytes
	*l = loan{}
}

func (r *readRoom) noteEnd(key topic.Key, end uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ends == nil || len(r.ends) > maxReaders {
		r.ends = map[topic.Key]uint64{}
	}
	r.ends[key] = end
}

// isBehind reports whether events are known to be waiting after a cursor. It reports false for the zero cursor, which
// means the start of the log, because all events may have been removed.
func (r *readRoom) isBehind(key topic.Key, at Cursor) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return at != Cursor{} && at.Offset < r.ends[key]
}
