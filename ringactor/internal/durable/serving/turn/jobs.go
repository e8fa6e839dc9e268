package turn

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/history"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
)

// jobs is the background work of every partition. A leader adds one more job, which removes the keys that a split has
// moved away.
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
	{NeedsKeys, eraseKeys{}},
}

const (
	// roundPause is the time between two rounds of a job that is in no hurry.
	roundPause = 5 * time.Second
	// blockedPause is how long a job waits after a step that had to leave work undone.
	blockedPause = time.Second
	// expiryGather is how long the expiry job waits between steps, so that keys which expire close together share one log entry.
	expiryGather = 100 * time.Millisecond
	// claimPause is how long [FillClaims] waits for the transactions that it has begun, before its next step.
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

// expireHistory is the job that removes turns from the keys' histories when their retention has ended.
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
