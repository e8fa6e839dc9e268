package leader

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/claims"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/turn"
)

// claimPause is the time that a fill leaves the transactions which it has begun. It is longer while the hidden kind is missing.
const (
	claimPause      = 20 * time.Millisecond
	claimsKindPause = time.Second
)

// uniques does the background work of unique indexes, with one job at a time.
type uniques struct {
	*shared
	waiting *waiting

	queued   bool
	fill     turn.ClaimFill
	fillAt   time.Duration // when its next step may begin
	settled  bool          // the head needed no fill when it was last looked at
	conflict *claims.Claim // the last one that was tried again
}

func (u *uniques) mayWork() bool {
	return !u.queued && u.isOpen() && u.replica.Level.Load() >= entry.LevelWork
}

// tend goes on with a fill.
func (u *uniques) tend(ctx actor.Context) {
	if u.settled || !u.mayWork() {
		return
	}
	if wait := u.fillAt - u.env.Boot(); wait > 0 {
		u.wakeIn(ctx, wait)
		return
	}
	if !turn.NeedsClaims(u.head.Tx(), &u.p.Settings) {
		u.settled = true
		return
	}
	from := u.fill
	step := func(b *turn.Batch, r *turn.Request) turn.ClaimFill { return b.FillClaims(r, from) }
	queueStep(u.waiting, &u.queued, step, func(next turn.ClaimFill) {
		pause := time.Duration(0)
		if u.p.Directory().Kind(claims.Kind).ID == 0 {
			pause = claimsKindPause
		} else if next.Waits {
			pause = claimPause
		}
		u.fill, u.fillAt = next, u.env.Boot()+pause
		u.wakeIn(ctx, pause) // the step may have had no entry
	})
}

// review is called every few seconds.
func (u *uniques) review() {
	u.settled = false
	switch {
	case !u.mayWork():
	case u.p.Group.Kind == claims.Kind:
		u.dropOrphans()
	case claims.HasConflicts(u.head.Tx()):
		from := u.conflict
		step := func(b *turn.Batch, r *turn.Request) *claims.Claim { return b.RetryConflicts(r, from) }
		queueStep(u.waiting, &u.queued, step, func(next *claims.Claim) { u.conflict = next })
	}
}

// dropOrphans removes the values of deleted kinds, and goes on by itself until none is left.
func (u *uniques) dropOrphans() {
	prefix := turn.FirstOrphanedValues(u.head.Tx(), u.p.Directory())
	if prefix == "" {
		return
	}
	queueStep(u.waiting, &u.queued, func(b *turn.Batch, r *turn.Request) bool { return b.DropValues(r, prefix) }, func(dropped bool) {
		if dropped && u.mayWork() {
			u.dropOrphans()
		}
	})
}

func (u *uniques) endTerm() { *u = uniques{shared: u.shared, waiting: u.waiting} }

// ClaimsExamined implements views.Leader.
func (p *pipeline) ClaimsExamined() uint64 { return p.uniques.fill.Examined }
