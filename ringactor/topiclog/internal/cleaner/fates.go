package cleaner

import (
	"context"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/compacted"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/record"
)

// Only a committed record supersedes others, or can be superseded. What else happens to the record of a transaction depends on its fate:
//
//	aborted   It goes, unless it is the log's last record.
//	open      It protects itself and all records after it, as a young record does.
//	lost      It stays, because an operator may reveal it. So do all tombstones after it.
//
// The tombstones stay for this case, in which a=1 would come back to life if it were revealed after its tombstone had expired:
//
//	offset   4            5
//	record   a=1 (lost)   a=null
//
// A lost record can also be a tombstone itself, whose time must start only once it has removed its key's older values. So
// DedupedBelow never passes a lost record.

// openPause is the least time between two scans that only wait for an open transaction.
const openPause = 10 * time.Second

// Log is a partition as the cleaner uses it.
type Log interface {
	compacted.Stored
	// Resolve sets the fates of some of its runs, which are in the order of their offsets.
	Resolve(ctx context.Context, runs []ledger.Run) error
}

// pageFates has the fates of the records in the page that a scan is visiting.
type pageFates struct {
	// resolve is nil for a scan that needs no fates.
	resolve func(context.Context, []ledger.Run) error
	runs    []ledger.Run
}

func (f *pageFates) learn(ctx context.Context, records []compacted.Record) error {
	if f.resolve == nil {
		return nil
	}
	f.runs = f.runs[:0]
	var previous uint64
	for _, r := range records {
		number := record.TransactionOf(r.Data)
		if number != 0 && number == previous {
			f.runs[len(f.runs)-1].To = r.Offset + 1
		} else if number != 0 {
			f.runs = append(f.runs, ledger.Run{From: r.Offset, To: r.Offset + 1, Number: number})
		}
		previous = number
	}
	if len(f.runs) == 0 {
		return nil
	}
	return f.resolve(ctx, f.runs)
}

// of returns Committed for a record without a transaction.
func (f *pageFates) of(r compacted.Record) ledger.Fate {
	if i, found := slices.BinarySearchFunc(f.runs, r.Offset, ledger.Run.Compare); found {
		return f.runs[i].Fate
	}
	return ledger.Committed
}

// hasFailed reports whether the page has a lost or an aborted record. A base that an earlier leader has left with such a record
// must not take effect, because that leader may have had the ledger from before a restore or a repair. If it has dropped k=1 for
// k=2, which is now lost or discarded, the trim would leave k without a value. A record that was carried while it was open, and
// has aborted since, looks the same, but that costs only another pass.
func (f *pageFates) hasFailed() bool {
	return slices.ContainsFunc(f.runs, func(r ledger.Run) bool { return r.Fate == ledger.Lost || r.Fate == ledger.Aborted })
}

// protectIfOpen begins the young records at the first open one.
func (p *pass) protectIfOpen(r compacted.Record) {
	if r.Offset < p.youngFrom && p.fates.of(r) == ledger.Open {
		p.youngFrom = r.Offset
		p.youngUntilMs = p.earliestNowMs + openPause.Milliseconds()
	}
}
