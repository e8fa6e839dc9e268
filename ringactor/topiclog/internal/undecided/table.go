// Package undecided lets each log know where its undecided transactions begin, so that its leader can say where the committed
// records end. That is Kafka's last stable offset.
//
// Our logs have no markers. So every replica notes the first offset of each transaction that it stores (table.go), and one
// actor on each node asks the ledger in the background, and removes those that have ended (settler.go). A log without
// transactions has an empty table, and never needs the ledger.
package undecided

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// maxFirsts limits the transactions in a table. Further ones make their part of the log unknown.
const maxFirsts = 4096

// First is where a transaction has its first record in a log.
type First struct{ Number, Offset uint64 }

// A stretch is the offsets from one up to another.
type stretch struct{ from, to uint64 }

func (s stretch) isEmpty() bool { return s.from >= s.to }

// Table describes one copy of a log. It is safe for concurrent use, and its zero value describes an empty log.
//
// Its invariant is that each record of an undecided transaction is in the unknown stretch, at or after end, or comes no
// earlier than the First of its transaction. It may list too much, because a transaction stays until the settler has come to it.
//
// A part of the log is unknown if the table hasn't seen it being appended. Say that a table was saved at offset 900, with
// transaction 7 at 850, and that the log had reached 1,000 when the node was killed. After the restart the table has
// transaction 7, and 900 to 1,000 is unknown. All of a log from an older release is unknown at first.
type Table struct {
	mu sync.Mutex
	// end is the offset after the last batch that the table has seen.
	end uint64
	// firsts is in the order of the offsets, and has each number once.
	firsts  []First
	numbers map[uint64]bool
	unknown stretch
	// awaited is the topic's highest number that was open after the unknown stretch had last grown, or 0 if nobody has asked since.
	awaited uint64
	// history names the life of the ledger on whose word the table has dropped something, or is 0 if it never has.
	history uint64

	// isWatched means that the settler has the table, and isClosed that its replica has stopped.
	isWatched, isClosed bool
	// unsaved is the size of the batches that the stored table lacks. hasCleared means that it still has an unknown stretch that is gone.
	unsaved    int
	hasCleared bool
}

// Add notes batches before they are appended. If they begin before the table's end, the log has been truncated.
func (t *Table) Add(batches []*logpb.Batch) {
	for _, b := range batches {
		number, err := b.TransactionNumber()
		t.mu.Lock()
		t.moveEnd(b.Offset)
		t.end = b.End().Offset
		t.unsaved += b.WireSize()
		switch {
		case err == nil && (number == 0 || t.numbers[number]):
		case err != nil || len(t.firsts) >= maxFirsts:
			t.markUnknown(b.Offset, t.end)
		default:
			t.addFirst(First{number, b.Offset})
		}
		t.mu.Unlock()
	}
}

func (t *Table) addFirst(f First) {
	if t.numbers == nil {
		t.numbers = map[uint64]bool{}
	}
	t.firsts = append(t.firsts, f)
	t.numbers[f.Number] = true
}

// moveEnd follows a log that has got a new end without an append.
func (t *Table) moveEnd(end uint64) {
	if end > t.end {
		t.markUnknown(t.end, end)
	}
	if end < t.end {
		t.unknown.to = min(t.unknown.to, end)
		t.removeFirsts(func(f First) bool { return f.Offset >= end })
	}
	t.end = end
}

func (t *Table) markUnknown(from, to uint64) {
	if !t.unknown.isEmpty() {
		from, to = min(from, t.unknown.from), max(to, t.unknown.to)
	}
	t.unknown = stretch{from, to}
	t.awaited = 0
}

func (t *Table) removeFirsts(matches func(First) bool) {
	t.firsts = slices.DeleteFunc(t.firsts, func(f First) bool {
		isGone := matches(f)
		if isGone {
			delete(t.numbers, f.Number)
		}
		return isGone
	})
	if len(t.firsts) == 0 { // a burst shouldn't keep its memory
		t.firsts, t.numbers = nil, nil
	}
}

// enter forgets all that was dropped on the word of an earlier ledger. A restore or a repair can turn a committed transaction
// into a lost one, which is undecided again.
func (t *Table) enter(history uint64) {
	if t.history != 0 && t.history != history {
		t.history = 0
		t.markUnknown(0, t.end)
	}
}

// SetEnd tells the table where the log ends, after it may have been opened, truncated or reset.
func (t *Table) SetEnd(end uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.moveEnd(end)
}

// Before describes the log up to an offset, given the ledger's present history.
func (t *Table) Before(end, history uint64) *logpb.Undecided {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.enter(history)
	u := &logpb.Undecided{UnknownFrom: t.unknown.from, UnknownTo: min(t.unknown.to, end)}
	for _, f := range t.firsts {
		if f.Offset < end {
			u.Firsts = append(u.Firsts, &logpb.FirstRecord{Transaction: f.Number, Offset: f.Offset})
		}
	}
	return u
}

// Stored format: the history, the two ends of the unknown stretch, and then the number and the offset of each First, all as
// varints. Package segments adds a version, a checksum and the end of the log.

// Encode returns the table for storing, if it describes a log with this end and has changed enough since the last call.
// A log that is smaller than savedEvery is quickly read again, so it never gets a file.
func (t *Table) Encode(end uint64, logBytes int64) (data []byte, isDue bool) {
	const savedEvery = 4 << 20
	t.mu.Lock()
	defer t.mu.Unlock()
	if end != t.end || t.unsaved < savedEvery && (!t.hasCleared || logBytes < savedEvery) {
		return nil, false
	}
	t.unsaved, t.hasCleared = 0, false
	for _, n := range []uint64{t.history, t.unknown.from, t.unknown.to} {
		data = binary.AppendUvarint(data, n)
	}
	for _, f := range t.firsts {
		data = binary.AppendUvarint(binary.AppendUvarint(data, f.Number), f.Offset)
	}
	return data, true
}

// Decode fills a new table with a result of Encode for a log with this end. It leaves the table as it is if the data is malformed.
func (t *Table) Decode(data []byte, end uint64) {
	var numbers []uint64
	for len(data) > 0 {
		n, size := binary.Uvarint(data)
		if size <= 0 {
			return
		}
		numbers, data = append(numbers, n), data[size:]
	}
	const head = 3
	if len(numbers) < head || len(numbers)%2 == 0 || len(numbers) > head+2*maxFirsts {
		return
	}
	var firsts []First
	for pair := range slices.Chunk(numbers[head:], 2) {
		firsts = append(firsts, First{pair[0], pair[1]})
	}
	if !slices.IsSortedFunc(firsts, func(a, b First) int { return cmp.Compare(a.Offset, b.Offset) }) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.end = end
	t.history = numbers[0]
	t.unknown = stretch{numbers[1], numbers[2]}
	for _, f := range firsts {
		t.addFirst(f)
	}
}
