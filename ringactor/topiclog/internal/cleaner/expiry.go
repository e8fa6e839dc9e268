package cleaner

import (
	"context"
	"math"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/compacted"
)

// This file has the "delete" of the policy compact,delete. The limits on age and size and a client's trim all raise one
// offset, the floor, and every record below it is dead. So what goes is always a prefix of the log, and a key's older
// value can't outlive its newer one, even if the leaders' clocks have dated them in the wrong order:
//
//	offset    3      7      8      12
//	record    a=1    b=1    a=2    b=2
//	time      100    260    240    300
//
// If all before the time 250 has expired, the floor becomes 4. The record at 8 is old enough too, but waits for that at 7.

func retentionOf(policy logsettings.Compaction) compacted.Retention {
	return compacted.Retention{MaxAgeMs: policy.MaxAge.Milliseconds(), MaxBytes: policy.MaxBytes}
}

// expiry is what a pass learns about the ages of the records.
type expiry struct {
	// wantedFloor is a client's trim.
	wantedFloor uint64
	// hasSurvivor means that the prefix of expired records has ended. survivorMs is the time of the record after it.
	hasSurvivor bool
	survivorMs  int64
	// oldestMs is the time of the first record, and newestMs the highest time.
	oldestMs, newestMs int64
}

// expire raises the floor past a record if that has expired or was trimmed, and reports whether it did.
func (p *pass) expire(number uint64, r compacted.Record) bool {
	if number == 0 {
		p.oldestMs = r.TimeMs
	}
	p.newestMs = max(p.newestMs, r.TimeMs)
	if p.hasSurvivor {
		return false
	}
	hasExpired := p.policy.MaxAge > 0 && r.TimeMs+p.policy.MaxAge.Milliseconds() < p.earliestNowMs
	if !hasExpired && r.Offset >= p.wantedFloor {
		p.hasSurvivor, p.survivorMs = true, r.TimeMs
		return false
	}
	p.past.Floor = max(p.past.Floor, r.Offset+1)
	p.deduper.markDead(number, sizeOf(r))
	return true
}

// overdueMs returns when a record from some time is worth a pass of its own. Each pass copies all survivors, so an expired
// record may wait for others, as it waits for its segment in Kafka. With a retention of 8 hours it waits for 8 more,
// and each record is copied about once. A short segment.ms cuts that to 2 hours, and only a maximum lag cuts it further.
func (p *pass) overdueMs(timeMs int64) int64 {
	age, grace := p.policy.MaxAge, p.policy.Period
	if !p.policy.HasMaxLag {
		grace = max(grace, age/4)
	}
	return timeMs + (age + min(grace, age)).Milliseconds()
}

// mustRaiseFloor reports whether a client waits for a trim, or an expired record has waited long enough.
func (p *pass) mustRaiseFloor() bool {
	old := p.bounds.Base.Floor
	return p.wantedFloor > old || p.policy.MaxAge > 0 && p.past.Floor > old && p.overdueMs(p.oldestMs) <= p.earliestNowMs
}

// nextExpiry returns how long the retention can wait for the next scan. Once all records have expired, a pass copies
// nothing, so it needn't wait for more.
func (p *pass) nextExpiry(hasWritten bool) (_ time.Duration, isNeeded bool) {
	firstMs := p.oldestMs
	if hasWritten {
		firstMs = p.survivorMs
	}
	if p.policy.MaxAge == 0 || p.seen.count == 0 || hasWritten && !p.hasSurvivor {
		return 0, false
	}
	return spanOf(min(p.overdueMs(firstMs), p.newestMs+p.policy.MaxAge.Milliseconds()) + 1 - p.earliestNowMs), true
}

// limitSize raises the floor as far as the survivors above it still take log.max_bytes on a disk. Only the carriers tell
// how well the records compress, so it packs them once for a trial, and drops whole carriers from the front.
func (p *pass) limitSize(ctx context.Context, carrierBytes int) error {
	limit := p.policy.MaxBytes
	if limit == 0 || p.total-p.deduper.deadBytes <= limit {
		return nil
	}
	type carrier struct {
		end   uint64
		bytes int64
	}
	var carriers []carrier
	var stored int64
	err := p.pack(ctx, p.bounds.StoredEnd, int(min(int64(carrierBytes), limit/4)), func(h *compacted.Hidden) error {
		carriers = append(carriers, carrier{h.Reach.Offset, p.storedSize(h)})
		stored += carriers[len(carriers)-1].bytes
		return nil
	})
	var floor uint64
	for ; err == nil && stored-carriers[0].bytes >= limit; carriers = carriers[1:] { // the last carrier always stays
		floor = carriers[0].end
		stored -= carriers[0].bytes
	}
	if floor == 0 {
		return err
	}
	p.past.Floor = max(p.past.Floor, floor)
	p.survivorMs = math.MaxInt64
	return p.scanAgain(ctx, p.bounds.StoredEnd, func(number uint64, r compacted.Record) error {
		if r.Offset < floor {
			p.deduper.markDead(number, sizeOf(r))
		} else if p.survivorMs == math.MaxInt64 {
			p.survivorMs = r.TimeMs
		}
		return nil
	})
}

// mayTakeEffect is false for a base whose floor was chosen under settings that the topic no longer has. An operator may have
// raised the retention in the meantime, and a restore turns it off.
func (t *turn) mayTakeEffect(base compacted.Summary) bool {
	policy := t.term.latest().Policy
	return base.Floor <= t.base.Floor || policy.Deletes && base.Retention == retentionOf(policy)
}
