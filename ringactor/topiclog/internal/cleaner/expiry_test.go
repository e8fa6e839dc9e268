package cleaner

import (
	"math"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/compacted"
)

// These are the records of the example in expiry.go. If the one at 8 went, a=1 could take its place under a minimum lag.
func TestExpiryRemovesOnlyAPrefix(t *testing.T) {
	p := &pass{policy: logsettings.Compaction{MaxAge: time.Second}, earliestNowMs: 1250, youngFrom: math.MaxUint64, deduper: newDeduper(4, 4, [secretBytes]byte{})}
	for number, r := range []compacted.Record{{Offset: 3, TimeMs: 100}, {Offset: 7, TimeMs: 260}, {Offset: 8, TimeMs: 240}, {Offset: 12, TimeMs: 300}} {
		if hasExpired := p.expire(uint64(number), r); hasExpired != (number == 0) {
			t.Errorf("the record at %d has expired: %t", r.Offset, hasExpired)
		}
	}
	if p.past.Floor != 4 || p.deduper.deadCount != 1 {
		t.Errorf("the floor is %d, and %d records are dead", p.past.Floor, p.deduper.deadCount)
	}
}
