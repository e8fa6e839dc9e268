package turn

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/history"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/transactions"
)

// jobs is the background work of every partition. A leader adds the sweep after a split.
var jobs = []Job{
	{NeedsApp, release{}},
	{NeedsKeys, questionLocks{}},
	{NeedsKind, expireHistory{}},
	{NeedsKind, tendIndexes{}},
	{NeedsApp, expireKeys{}},
	{NeedsApp, FillClaims{}},
	{NeedsKind, advanceUniques{}},
	{NeedsKind, retryConflicts{}},
	{NeedsKind, dropOrphans{}},
}

const (
	// roundPause is the time between two rounds of a job that is in no hurry.
	roundPause = 5 * time.Second
	// blockedPause follows a step that had to leave work undone.
	blockedPause = time.Second
	// expiryGather lets keys that expire one after the other share their entries.
	expiryGather = 100 * time.Millisecond
	// claimPause is the time that a fill leaves the transactions which it has begun.
	claimPause = 20 * time.Millisecond
)

// questionLocks lets keys that have been locked for long ask what has become of their transactions.
type questionLocks struct{ after string }

func (questionLocks) Due(s *Survey) time.Duration { return dueIf(transactions.Locks.Len(s.Tx) > 0) }

func (at questionLocks) Step(b *Batch, r *Request) (Progress, Rest) {
	at.after = b.Chain.askAboutLocks(r, at.after)
	if at.after == "" {
		return at, Rest{Pause: roundPause}
	}
	return at, Rest{}
}

// expireHistory removes the turns from the history that have had their time.
type expireHistory struct{}

func (expireHistory) Due(s *Survey) time.Duration {
	oldestMs, exists := history.OldestMs(s.Tx)
	untilMs := s.Partition.Settings.History.ExpiredUntil(s.ElapsedMs)
	if !exists || oldestMs <= untilMs {
		return dueIf(exists)
	}
	return dueAt(oldestMs, untilMs)
}

func (at expireHistory) Step(b *Batch, r *Request) (Progress, Rest) {
	step := b.newStep(r)
	for position := range history.Until(b.tx, b.p.Settings.History.ExpiredUntil(b.nowMs())) {
		if !step.goesOn() {
			return at, Rest{}
		}
		history.Table.Delete(b.tx, position)
	}
	return at, Rest{Gather: roundPause}
}
