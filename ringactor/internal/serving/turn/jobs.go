package turn

import (
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/serving/gate"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/history"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/store"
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
	at.after = b.chain.askAboutLocks(r, at.after)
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

// Derives reports whether the program or a state has indexes or expiry, whose jobs go by the partition's clock.
func (p *Partition) Derives(tx *store.Tx) bool {
	return indexes.HasCatalog(tx) || len(p.Settings.Indexes.List()) > 0 || p.Settings.ExpireAfter > 0
}

// tendIndexes fills, updates and removes indexes and stamps.
type tendIndexes struct{ indexes.Upkeep }

func (at tendIndexes) Due(s *Survey) time.Duration {
	if !s.Partition.Derives(s.Tx) {
		return Never
	}
	k := s.indexes()
	return dueAt(k.UpkeepMs(at.Upkeep), k.ClockMs)
}

func (at tendIndexes) Step(b *Batch, r *Request) (Progress, Rest) {
	at.Upkeep = b.indexes.Tend(at.Upkeep, b.newIndexStep(r).goesOn)
	if at.Blocked {
		return at, Rest{Pause: blockedPause}
	}
	return at, Rest{Yield: 1}
}

// expireKeys deletes the keys whose time is up, and that no input has reached since.
type expireKeys struct {
	indexes.Expiring
	// last is the id of the entry after which the walk began. The keys that it has put off need no further
	// look until there is another entry, unless a deletion has failed.
	last   uint64
	failed bool
}

func (at expireKeys) Due(s *Survey) time.Duration {
	if s.Partition.Settings.ExpireAfter == 0 || !s.gate().Admits("", gate.Expiry) {
		return Never
	}
	k := s.indexes()
	dueMs := k.ExpiryMs(at.Expiring)
	if at.failed || at.last != s.Last {
		dueMs = min(dueMs, at.AgainMs())
	}
	return dueAt(dueMs, k.ClockMs)
}

func (at expireKeys) Step(b *Batch, r *Request) (Progress, Rest) {
	if at.AgainMs() == indexes.Never {
		at = expireKeys{last: b.base.Last}
	}
	at.Expiring = b.indexes.Expire(at.Expiring, b.newStep(r).goesOn, func(key string) {
		v := b.enter(&Request{Key: key}, gate.Expiry)
		if v.Condition == gate.Moved {
			indexes.Stamps.Delete(b.tx, key)
		}
		at.failed = at.failed || v.Why != nil
	})
	if b.indexes.ExpiryMs(at.Expiring) > b.clockMs() {
		return at, Rest{Gather: expiryGather}
	}
	return at, Rest{}
}

// FillClaims gives the keys that are older than a unique index their claims.
type FillClaims struct{ unique.Fill }

// Due implements [Progress].
func (FillClaims) Due(s *Survey) time.Duration {
	return dueIf(s.Partition.hasUniques(s.Tx) && s.uniques().NeedsFill())
}

// Step implements [Progress].
func (at FillClaims) Step(b *Batch, r *Request) (Progress, Rest) {
	step := b.newStep(r)
	step.runsApp = true
	at.Fill = b.uniques().Fill(at.Fill, step.goesOn)
	switch {
	case at.Blocked || b.p.Directory().Kind(unique.Kind).ID == 0:
		return at, Rest{Pause: blockedPause}
	case at.Waits:
		return at, Rest{Pause: claimPause}
	}
	return at, Rest{}
}

// advanceUniques takes a unique index to its next stage once all partitions have reached the present one.
type advanceUniques struct{}

func (advanceUniques) Due(s *Survey) time.Duration { return dueIf(len(s.reached()) > 0) }

func (at advanceUniques) Step(b *Batch, _ *Request) (Progress, Rest) {
	b.uniques().Advance(b.survey().reached())
	return at, Rest{}
}

func (s *Survey) reached() []*unique.Declaration {
	return slices.DeleteFunc(unique.Waiting(s.Tx), func(d *unique.Declaration) bool { return !s.Partition.Runner.AllHaveReached(d) })
}

// retryConflicts lets duplicates claim their values again.
type retryConflicts struct{ last *unique.Claim }

func (retryConflicts) Due(s *Survey) time.Duration { return dueIf(unique.HasConflicts(s.Tx)) }

func (at retryConflicts) Step(b *Batch, r *Request) (Progress, Rest) {
	return retryConflicts{b.uniques().RetryConflicts(at.last, b.newStep(r).goesOn)}, Rest{Pause: roundPause}
}

// dropOrphans removes the unique values of deleted kinds from the hidden kind.
type dropOrphans struct{}

func (dropOrphans) Due(s *Survey) time.Duration {
	return dueIf(s.Partition.Group.Kind == unique.Kind && unique.FirstOrphanedValues(s.Tx, s.Partition.Directory()) != "")
}

func (at dropOrphans) Step(b *Batch, r *Request) (Progress, Rest) {
	step := b.newStep(r)
	b.uniques().DropOrphans(step.goesOn)
	if !step.hasChanged() {
		return at, Rest{Pause: roundPause}
	}
	return at, Rest{}
}
