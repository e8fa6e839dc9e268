package cleaner

import (
	"context"
	"errors"
	"math/bits"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/compacted"
)

// allowance is what can be appended to a log without making a pass worthwhile, whatever keys the new records have.
// While it lasts, a scan reads only the new records. The zero value is used up.
//
// Take a table of 50,000 records of 1,000 bytes, none of them dead. A pass is worthwhile once 12.5 MB would go. A new record
// supersedes at most one old record, so 6,102 new records kill less than half of that amount, even if we round their victims
// up to 1,024 bytes. A new record may also count itself, once as a new tombstone and once as dead, so 3.1 MB of them add
// less than the other half. The allowance is therefore 6,102 records and 3.1 MB, and a write of 6 KB needs no scan.
type allowance struct{ records, bytes int64 }

func (a *allowance) spend(size int) {
	a.records--
	a.bytes -= int64(size)
}

func (a allowance) isUsedUp() bool { return a.records < 0 || a.bytes <= 0 }

// sizeClasses counts records by size. Class i has those of less than 2^i bytes that aren't in a lower class.
type sizeClasses [sizeBits + 1]int64

func (s *sizeClasses) add(size int) { s[min(bits.Len(uint(size)), sizeBits)]++ }

// countWithin returns how many records stay within some bytes together, even if they are the largest.
func (s *sizeClasses) countWithin(bytes int64) (count int64) {
	for class := len(s) - 1; class >= 0; class-- {
		fitting := min(s[class], bytes>>class)
		count += fitting
		bytes -= fitting << class
		if fitting < s[class] {
			break
		}
	}
	return count
}

// allowance returns that of the log as the pass leaves it, with a new base or without.
func (p *pass) allowance(hasWritten bool) allowance {
	if p.policy.HasMaxLag { // a single dead record is worth a pass
		return allowance{}
	}
	total, gain, dirty := p.total, p.gain(), p.dirtyBytes
	if hasWritten {
		total, gain = total-p.deduper.deadBytes, 0
	}
	if gain == 0 { // the log is clean
		dirty = 0
	}
	slack := max(p.minGain(total)-gain, 0)
	// One record is kept in reserve for the log's last, which may be a tombstone that only waits for a successor.
	a := allowance{records: p.sizes.countWithin(slack/2) - 1, bytes: slack / 4}
	if p.policy.HasDirtyRatio {
		a.bytes = min(a.bytes, int64(p.policy.DirtyRatio*float64(total))-dirty)
	}
	// The records that the minimum lag protects haven't been deduplicated yet, so they count as new.
	a.records -= p.youngRecords
	a.bytes -= p.youngBytes
	return a
}

var errUsedUp = errors.New("the allowance is used up")

// skim reads only the records since the last scan, and reports whether that was enough.
func (t *turn) skim(ctx context.Context, bounds compacted.Bounds) bool {
	f, began := t.term.latest(), t.env.Boot()
	hasRemovable := began >= t.removableAt || f.Policy.MaxAge > 0 && began >= t.expiresAt
	if t.allowance.isUsedUp() || hasRemovable || t.needsScanNow(f) || f.Policy != t.policy || t.failures > 0 {
		return false
	}
	p := &pass{log: t.log, bounds: bounds}
	_, losses, err := p.scan(ctx, scanPoint{offset: t.scannedEnd}, bounds.StoredEnd, func(_ uint64, r compacted.Record) error {
		t.allowance.spend(sizeOf(r))
		if t.allowance.isUsedUp() {
			return errUsedUp
		}
		return nil
	})
	if err != nil || len(losses) > 0 { // the scan will report any real error
		return false
	}
	if t.scannedEnd <= bounds.Base.Horizon { // finding the end of the carriers is too dear to be repeated by each leader
		t.saved.isStale = true
	}
	t.scannedAt, t.scannedEnd = began, bounds.StoredEnd
	return true
}
