package cleaner

import (
	"time"

	"github.com/hupe1980/rivven-cluster/internal/status/logstatus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/compacted"
)

// plan is what the cleaner remembers of a log between two turns. It decides when the log is read, but never which records
// go. So the next leader may take it from a checkpoint, or find it out again by reading the log. Its times are on Env.Boot.
type plan struct {
	// base describes the log's base if isSurveyed is set. isResumed means that this rests on a checkpoint.
	isSurveyed, isResumed bool
	base                  compacted.Summary
	acceptances           int
	// inheritedEnd follows the last record that the survey has found. Facts knows only those of the present epoch.
	inheritedEnd uint64

	// These describe the last scan, which has read either all records or only the new ones (see skim).
	scannedAt  time.Duration
	scannedEnd uint64
	policy     logsettings.Compaction
	// allowance is what may still be appended before a scan has to read all records again.
	allowance allowance
	// bytes is the size from which the log has to double, and scannedBytes its size after the last full scan or trim.
	bytes, scannedBytes int64
	// cleanEnd is where the last scan ended that found nothing to remove. Only later records count for the dirty ratio.
	cleanEnd uint64
	// removableAt is when another scan would find more to remove even without new records, because tombstones or young
	// records have aged. expiresAt is the same for the retention, which doesn't wait for the policy's period. Each is 0
	// if the time is unknown, and never if nothing is waiting.
	removableAt, expiresAt time.Duration
	// servedFloor is the Facts.WantedFloor that the last scan has applied.
	servedFloor uint64

	// pending is nil unless a new base waits for the trim.
	pending *pending
	saved   lastCheckpoint

	notBefore, failingSince time.Duration
	failures                int
	status                  logstatus.Cleaning
}

// pending is a base that has been written completely, and waits for its trim. Its events lie between horizon and end.
type pending struct {
	horizon, end uint64
	// writtenAt is when the last carrier was written, and bytes the size of the log at that time.
	writtenAt time.Duration
	bytes     int64
	// kept counts the survivors among the records of the first scan. The base also has those of the latecomers.
	kept uint64
	// hasNewTombstones means that the trim starts the time of some tombstones.
	hasNewTombstones bool
	// isAwaited means that a client waits for the base's floor.
	isAwaited bool
}

// dueBytes returns the size at which the log gets its next scan, which is usually when it has doubled. That comes
// earlier on a disk that is getting full, because a full one stops the producers. Many small logs could otherwise fill
// it before any of them is due.
func (p *plan) dueBytes(f Facts) int64 {
	due := p.bytes + max(p.bytes, f.minGrowth())
	if f.Room.Bytes < 4*(f.Bytes+f.minGrowth()) {
		due = p.bytes + max(p.bytes/2, f.minGrowth()/16)
	}
	if f.Policy.HasDirtyRatio { // Kafka would have closed a segment by then, and found the log dirty enough
		due = min(due, p.scannedBytes+max(f.Policy.SegmentBytes, int64(f.Policy.DirtyRatio*float64(f.Bytes))))
	}
	return due
}

func (p *plan) needsSurvey(f Facts) bool {
	return !p.isSurveyed || f.Start > p.base.Horizon || f.Acceptances != p.acceptances || p.isResumed && f.HasGaps
}

// dueAt returns when the log needs its next turn.
func (p *plan) dueAt(f Facts) time.Duration {
	var at time.Duration
	switch {
	case !f.CanWrite, f.Start == 0 && f.OldestMs == 0:
		return never
	case p.needsSurvey(f), p.failures > 0:
	case p.pending != nil:
		at = p.trimAt(f)
	default:
		at = min(p.scanAt(f), p.checkpointAt(f))
	}
	return max(at, p.notBefore)
}

// trimAt returns when the pending base should take effect.
func (p *plan) trimAt(f Facts) time.Duration {
	delay := min(trimDelay, f.Policy.Period)
	switch {
	case p.isTrimUrgent(f):
		return 0
	case f.Bytes >= p.pending.bytes+f.minGrowth():
		return p.keptUntil(f)
	case f.Policy.MaxAge > 0:
		delay = min(delay, f.Policy.MaxAge/4)
	}
	return max(p.pending.writtenAt+delay, p.keptUntil(f))
}

// isTrimUrgent reports whether a client waits for the trim, or a disk is short of room. Many logs may be waiting like this one,
// and together they must not fill a disk.
func (p *plan) isTrimUrgent(f Facts) bool {
	return p.pending.isAwaited || p.owesTrim(f) || f.Room.Bytes <= f.Bytes+f.minGrowth()
}

// keptUntil returns until when the pending base waits for a backup.
func (p *plan) keptUntil(f Facts) time.Duration {
	if p.isTrimUrgent(f) {
		return 0
	}
	return min(f.KeepStartUntil, p.pending.writtenAt+maxBackupDelay)
}

// owesTrim reports whether a client has asked for a floor that no scan has applied yet.
func (p *plan) owesTrim(f Facts) bool {
	return f.WantedFloor > p.base.Floor && f.WantedFloor != p.servedFloor
}

// needsScanNow reports whether the log has grown enough, or a client has asked for records to be removed.
func (p *plan) needsScanNow(f Facts) bool {
	retention := retentionOf(f.Policy)
	hasNewRetention := retention != retentionOf(p.policy) && retention != compacted.Retention{}
	return f.Bytes >= p.dueBytes(f) || p.owesTrim(f) || hasNewRetention
}

// scanAt returns when the records need their next scan.
func (p *plan) scanAt(f Facts) time.Duration {
	hasNewRecords := max(f.RecordsEnd, p.inheritedEnd) > p.scannedEnd
	at := p.scannedAt + f.Policy.Period
	if f.Room.Bytes == 0 { // the log can't grow to its due size, and producers are waiting
		at = min(at, p.scannedAt+fullDiskPeriod)
	}
	switch {
	case p.needsScanNow(f):
		return 0
	case !hasNewRecords && f.Policy == p.policy:
		at = max(at, p.removableAt)
	}
	if f.Policy.MaxAge > 0 {
		expiresAt := p.expiresAt
		if hasNewRecords && expiresAt == never { // the log was empty, so its records are newer than the last scan
			expiresAt = p.scannedAt + f.Policy.MaxAge
		}
		at = min(at, max(expiresAt, p.scannedAt+minScanPause))
	}
	return at
}
