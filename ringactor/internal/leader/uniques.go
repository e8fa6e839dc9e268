package leader

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/claims"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/turn"
)

// claimPause is the time that a fill leaves the transactions which it has begun. It is longer while the hidden kind is
// missing, or the fill is blocked.
const (
	claimPause      = 20 * time.Millisecond
	claimsKindPause = time.Second
)

// stagePause follows a poll that has found a partition at an earlier stage.
var stagePause = backoff.Policy{Min: 20 * time.Millisecond, Max: time.Second}

// uniques does the background work of unique indexes, with one job at a time.
type uniques struct {
	*shared
	waiting *waiting

	queued   bool
	fill     turn.ClaimFill
	fillAt   time.Duration // when its next step may begin
	settled  bool          // the head needed no fill when it was last looked at
	conflict *claims.Claim // the last one that was tried again

	poll      *stagePoll // nil unless the partitions are being asked
	pollPause time.Duration
}

// stagePoll asks one partition after the other how far it has got with the unique indexes.
type stagePoll struct {
	kind    keymap.Kind
	left    []uint32              // the partitions that have not answered
	reached []*claims.Declaration // those whose stage all others have reached
}

func (u *uniques) mayWork() bool {
	return !u.queued && !u.p.Settings.StandIn && u.isOpen() && u.replica.Level.Load() >= entry.LevelWork
}

// tend goes on with a fill.
func (u *uniques) tend(ctx actor.Context) {
	if u.settled || u.poll != nil || !u.mayWork() {
		return
	}
	if wait := u.fillAt - u.env.Boot(); wait > 0 {
		u.wakeIn(ctx, wait)
		return
	}
	if !turn.NeedsClaims(u.head.Tx(), &u.p, u.replica.Level.Load()) {
		u.beginPoll(ctx)
		return
	}
	from := u.fill
	step := func(b *turn.Batch, r *turn.Request) turn.ClaimFill { return b.FillClaims(r, from) }
	queueStep(u.waiting, &u.queued, step, func(next turn.ClaimFill) {
		pause := time.Duration(0)
		if u.p.Directory().Kind(claims.Kind).ID == 0 || next.Blocked {
			pause = claimsKindPause
		} else if next.Waits {
			pause = claimPause
		}
		u.fill, u.fillAt = next, u.env.Boot()+pause
		u.wakeIn(ctx, pause) // the step may have had no entry
	})
}

// beginPoll finds out whether the indexes that wait for other partitions may go on. Only a committed stage counts.
func (u *uniques) beginPoll(ctx actor.Context) {
	if !slices.ContainsFunc(slices.Collect(claims.Declared(u.head.Tx())), (*claims.Declaration).Waits) {
		u.settled = true
		return
	}
	kind := u.p.Directory().Kind(u.p.Group.Kind)
	u.poll = &stagePoll{kind: kind, left: kind.All()}
	for d := range claims.Declared(u.replica.State().Tx()) {
		if d.Waits() && kind.ID != 0 {
			u.poll.reached = append(u.poll.reached, d)
		}
	}
	u.continuePoll(ctx, u.poll)
}

// continuePoll misses no child of a split, because its parent refuses a request with an outdated modulus.
func (u *uniques) continuePoll(ctx actor.Context, p *stagePoll) {
	switch {
	case u.poll != p: // the term has ended
	case len(p.reached) == 0 || !u.isOpen():
		u.poll, u.pollPause = nil, stagePause.After(u.pollPause)
		u.fillAt = u.env.Boot() + u.pollPause
		u.wakeIn(ctx, u.pollPause)
	case len(p.left) == 0:
		u.waiting.queueJob("", func(b *turn.Batch, _ *turn.Request) { b.AdvanceUniques(p.reached) }, func() {
			u.poll, u.pollPause = nil, 0
			u.wakeIn(ctx, 0)
		})
		u.wakeIn(ctx, 0)
	default:
		request := &protocol.ToPartition{Kind: p.kind, Partition: p.left[0], Request: &protocol.ListUniques{}, Timeout: deliveryTimeout}
		u.ask(ctx, actor.NewPID(actors.KindAddressPrefix+u.p.Group.Kind, ""), request, 2*deliveryTimeout, func(res any, _ error) {
			list, _ := res.(*protocol.UniqueList)
			p.left = p.left[1:]
			p.reached = slices.DeleteFunc(p.reached, func(d *claims.Declaration) bool { return !d.IsReachedBy(list) })
			u.continuePoll(ctx, p)
		})
	}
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
