package ledgerkind

import (
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
)

// A number that the ledger has issued is committed, unless it is open or among the failures. So a commit leaves nothing
// behind. Any other number is lost.
//
// # Going back in time
//
// After a restore or a repair, the logs may have numbers that this ledger has never issued, and its open transactions may
// have ended either way. So it ends its era, and begins a new one far above:
//
//	era 1   1000 to 1006 were issued when the backup was saved, and 1005 was open. Afterwards 1007 and 1008 were issued.
//	era 2   begins at 9000 after the restore. 1005 and all from 1007 to 8999 are lost.
//
// An era begins at the time in milliseconds, times 65,536. No ledger issues numbers that fast, so the clock has passed all
// that any earlier history can have used.

const (
	// BlockSize is how many numbers share a bitmap.
	BlockSize = 1024

	numbersPerMs = 1 << 16
	// eraRoom is more numbers than a backup or a repair can plausibly lose. The clock takes about a minute to pass so many.
	eraRoom = 1 << 32
	// eraSpread is the range in which an era begins at random if the clock is of no use. All numbers stay below 2⁶⁰,
	// which leaves four bits for further ledgers.
	eraSpread = 1 << 44
)

// Bitmap has a bit for each number of a block. A nil bitmap has none set.
type Bitmap []byte

// Has reports whether the bit of a number is set.
func (m Bitmap) Has(number uint64) bool {
	at := number % BlockSize
	return at/8 < uint64(len(m)) && m[at/8]&(1<<(at%8)) != 0
}

// With sets the bit of a number, and returns the bitmap.
func (m Bitmap) With(number uint64) Bitmap {
	if m == nil {
		m = make(Bitmap, BlockSize/8)
	}
	at := number % BlockSize
	m[at/8] |= 1 << (at % 8)
	return m
}

// FateOf returns the fate of one of the block's numbers.
func (x *Block) FateOf(number uint64) ledger.Fate {
	switch {
	case Bitmap(x.GetCommitted()).Has(number):
		return ledger.Committed
	case Bitmap(x.GetAborted()).Has(number):
		return ledger.Aborted
	case Bitmap(x.GetOpen()).Has(number):
		return ledger.Open
	}
	return ledger.Lost
}

func (b book) era() *Era { return b.Eras[len(b.Eras)-1] }

// isOfEarlierEra is for a number that this ledger has issued, such as a producer's id.
func (b book) isOfEarlierEra(number uint64) bool { return number < b.era().First }

// issue returns a new number. Producers' ids are numbers too, so that no log has seen them before.
func (b book) issue() uint64 {
	b.IssuedMs = b.now()
	number := b.era().End
	b.era().End += uint64(BlockSize / b.low.Int(lowered.NumbersPerBlock, BlockSize))
	return number
}

// noticeOrigin begins a new era if the partition has gone back in time. It precedes every turn. Otherwise an old timeout could
// abort a transaction that has committed since, and the cleaner would delete its records.
func (b book) noticeOrigin(origin uint64) {
	if len(b.Eras) > 0 && b.Origin == origin {
		return
	}
	hasGoneBack := len(b.Eras) > 0
	first := uint64(max(b.now(), 1)) * numbersPerMs
	if hasGoneBack && first < b.era().End+eraRoom { // the era is very young, or a clock was wrong
		first = (b.era().End+eraRoom+origin%eraSpread)/BlockSize*BlockSize + BlockSize
	}
	b.Origin = origin
	b.Eras = append(b.Eras, &Era{First: first, End: first})
	switch {
	case hasGoneBack:
		b.onGoneBack()
	case turn.IsRepaired((*turn.Turn)(b.turn)): // a repair has left the ledger empty, so a record of any age can be lost
		b.SearchSinceMs = 1
		b.onGoneBack()
	}
}

func (b book) readBlocks(m *ReadBlocks) *Blocks {
	answer, failures := &Blocks{}, failureReader{book: b}
	for _, index := range m.Indexes {
		answer.Blocks = append(answer.Blocks, b.block(index, failures.read(index)))
	}
	return answer
}

// block returns the fates of a block's numbers. Each era begins with a new block.
func (b book) block(index uint64, failures *Failures) *Block {
	first := index * BlockSize
	end := first
	for _, era := range b.Eras {
		if era.First <= first && first < era.End {
			end = min(era.End, first+BlockSize)
		}
	}
	var open, committed Bitmap
	for number := range openItems.From(b.turn, first) {
		if number >= end {
			break
		}
		open = open.With(number)
	}
	aborted, lost := Bitmap(failures.GetAborted()), Bitmap(failures.GetLost())
	for number := first; number < end; number++ {
		if !open.Has(number) && !aborted.Has(number) && !lost.Has(number) {
			committed = committed.With(number)
		}
	}
	if b.isOfEarlierEra(first) { // closeLost may not have come to them yet
		open = nil
	}
	return &Block{Committed: committed, Aborted: aborted, Open: open}
}
