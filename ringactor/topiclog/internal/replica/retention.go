package replica

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// retentionPause is the least time between two checks of what has expired.
	retentionPause = 5 * time.Second
	maxTrims       = 64
)

// retention is the part of a leader that moves the log's start, for the topic's settings and for callers of Trim. The
// followers take their start from the leader's.
type retention struct {
	l      *leader
	limits logsettings.Retention
	// dueAt is when something may have expired, and notBefore keeps the pause.
	dueAt, notBefore time.Duration
	trims            []*trim
	// adopted is the highest start of any follower. The leader's own is lower if it has missed a trim, or lost its head.
	adopted topic.Position
	// adoptedFloor is the same for the floor, and takenFloor the last one that the storage was given for that reason.
	adoptedFloor, takenFloor uint64
	// waitsForClocks means that events would have expired by some clocks, but that no majority agrees.
	waitsForClocks bool
	postdated      postdated
	tier           tier
}

// trim is a caller's request to remove the events before a cursor.
type trim struct {
	caller *actor.PID
	before topic.Position
	since  time.Duration
	// isChecked means that the cursor belongs to this log, and that the index of its archive has yet to start there.
	isChecked bool
	// isDone means that the leader has removed them, and waits for its followers to reach start and floor.
	isDone bool
	start  topic.Position
	floor  uint64
}

// onChange keeps all events if a setting is wrong.
func (rt *retention) onChange() {
	if rt.l.isCompacted() { // a node whose metadata lags may have let a retention pass
		return
	}
	limits, err := logsettings.Parse(rt.l.Settings())
	if err != nil {
		limits = logsettings.Retention{}
		rt.l.node.warn("the retention of a topic is ignored", rt.l.Key().Topic, err)
	}
	limits.Compress = false
	if limits != rt.limits {
		rt.limits, rt.dueAt, rt.waitsForClocks = limits, 0, false
		rt.tier = tier{}
	}
	if limits.MaxAge == 0 {
		rt.postdated = postdated{}
	}
}

func (rt *retention) onGrowth() {
	rt.dueAt = 0
	if rt.hasGrownMuch() {
		rt.notBefore = 0
	}
}

func (rt *retention) adopt(start topic.Position, floor uint64) {
	rt.adoptedFloor = max(rt.adoptedFloor, floor)
	if storage.Compare(start, rt.adopted) > 0 {
		rt.adopted = start
	}
}

func (rt *retention) nextCheck() time.Duration {
	if l := rt.l; rt.limits == (logsettings.Retention{}) && l.archive.index() == nil || l.isolated || l.superseded {
		return never
	}
	if !rt.l.hasHighWatermark { // it usually is in a moment, but not if the disks have no room at all
		return max(rt.dueAt, rt.notBefore, rt.l.movedAt+roomPause)
	}
	return max(rt.dueAt, rt.notBefore)
}

func (rt *retention) admit(ctx actor.Context, before topic.Position) {
	switch l := rt.l; {
	case before.Epoch > l.epoch:
		ctx.Respond(laterCursor())
	case before.Offset > l.safe:
		l.confirmations.answer(ctx, ctx.Sender(), l.beyondEnd())
	case len(rt.trims) >= maxTrims:
		ctx.Respond(l.node.busy("too many calls of Trim are waiting"))
	default:
		rt.trims = append(rt.trims, &trim{caller: ctx.Sender(), before: before, since: l.env.Boot()})
	}
}

func (rt *retention) advance(ctx actor.Context, now time.Duration) (wakeAt time.Duration) {
	rt.followArchive()
	wakeAt = rt.nextCheck()
	if wakeAt <= now { // it gets its turn at the storage
		wakeAt = now + retentionPause
	}
	rt.trims = slices.DeleteFunc(rt.trims, func(t *trim) bool {
		switch {
		case t.isDone && rt.l.feeds.haveStart(t.start, t.floor):
			ctx.Send(t.caller, rt.l.answer())
		case now >= t.since+maxWait:
			ctx.Send(t.caller, failure(partition.CodeUnknownOutcome, "its replicas have not all removed the events within "+maxWait.String()))
		default:
			wakeAt = min(wakeAt, t.since+maxWait)
			return false
		}
		return true
	})
	return wakeAt
}

func (rt *retention) dismiss(ctx actor.Context) {
	for _, t := range rt.trims {
		ctx.Send(t.caller, failure(partition.CodeUnknownOutcome, "its leader has changed, and the events may be removed"))
	}
	rt.trims = nil
}

// mayAdopt reports whether the leader's log should move its start to that of a follower.
func (rt *retention) mayAdopt(start topic.Position) bool {
	l := rt.l
	isInLog := storage.Compare(start, l.disk.start) > 0 && storage.Compare(start, l.disk.end) <= 0
	return isInLog && !l.isDamaged() && l.archive.allowsStart(start.Offset)
}

func (rt *retention) nextJob(actor.Context) *job {
	if start := rt.adopted; rt.mayAdopt(start) {
		return &job{pool: &rt.l.node.writing, work: func(ctx context.Context, log packedLog) error { return log.TruncateStart(ctx, start) }}
	}
	if floor := rt.adoptedFloor; floor > max(rt.takenFloor, rt.l.disk.readableStart().Offset) {
		rt.takenFloor = floor
		return &job{pool: &rt.l.node.writing, work: func(ctx context.Context, log packedLog) error { return log.RaiseFloor(ctx, floor) }}
	}
	if i := slices.IndexFunc(rt.trims, rt.needsJob); i >= 0 {
		return rt.trim(rt.trims[i])
	}
	if now := rt.l.env.Boot(); now >= rt.nextCheck() {
		rt.dueAt, rt.notBefore = never, now+retentionPause
		return rt.expire()
	}
	return nil
}

func (rt *retention) trim(t *trim) *job {
	var parted *topic.Position
	l, before := rt.l, t.before
	remove := removeBefore
	if l.isCompacted() {
		remove = removeExactly
	} else if l.node.view.Table().State.MinFeatureLevel() >= featurelevel.ExactStart {
		remove = hideBefore
	}
	awaitsIndex := rt.isBeyondIndex(t)
	withdraw := func() (wasWaiting bool) {
		count := len(rt.trims)
		rt.trims = slices.DeleteFunc(rt.trims, func(other *trim) bool { return other == t })
		return len(rt.trims) < count
	}
	return &job{
		pool: &l.node.writing,
		work: func(ctx context.Context, log packedLog) (err error) {
			if start, _ := log.Bounds(); before.Epoch != 0 && before.Offset > start.Offset {
				parted, err = findCursor(ctx, log, before)
			}
			if err != nil || parted != nil || awaitsIndex {
				return err
			}
			return remove(ctx, log, before.Offset)
		},
		then: func(ctx actor.Context) {
			t.isChecked = true
			t.isDone, t.start = !awaitsIndex, l.disk.start
			t.floor = l.disk.Floor.Offset
			if parted != nil && withdraw() {
				l.confirmations.answer(ctx, t.caller, l.parted(*parted))
			}
		},
		damaged: func(ctx actor.Context, gap *logpb.Gap) {
			refusal := damagedAt(before.Offset)
			if gap != nil && !gap.Accepted && !l.mending.isLost(gap) {
				refusal = failure(partition.CodeUnavailable, "its leader can't check the cursor until it has repaired a gap")
			}
			if withdraw() {
				ctx.Send(t.caller, refusal)
			}
		},
	}
}

// expire removes only what is old by the clocks of a majority, or what this leader has itself kept for that long.
func (rt *retention) expire() *job {
	var before, next time.Time
	l, limits, high, name := rt.l, rt.limits, rt.l.safe, rt.l.Key().Topic
	clocks := l.node.view.Time()
	if now, ok := clocks.ForExpiry(l.env); ok && limits.MaxAge > 0 {
		before = now.Add(-limits.MaxAge)
	}
	var outlived uint64
	if l.env.Boot() >= rt.postdated.dueAt(limits.MaxAge) {
		outlived = rt.postdated.end
	}
	step := rt.newTierStep()
	return &job{
		pool: &l.node.writing,
		work: func(ctx context.Context, log packedLog) (err error) {
			var offset uint64
			switch offset, next, err = log.Expired(ctx, before, limits.MaxBytes); {
			case errors.Is(err, errNoExpirer):
				l.node.warn("the retention of a topic is ignored", name, err)
				return nil
			case err != nil:
				return err
			}
			offset = max(offset, outlived)
			if step != nil {
				return step.run(ctx, log, min(offset, high))
			}
			return removeBefore(ctx, log, min(offset, high))
		},
		then: func(actor.Context) {
			defer rt.finishTierStep(step)
			if outlived > 0 { // next may describe events that are gone now
				rt.postdated, rt.dueAt = postdated{}, 0
				return
			}
			rt.watchDates(next)
			rt.waitsForClocks = false
			switch {
			case limits.MaxAge == 0 || next.IsZero():
			case !clocks.IsAgreed():
				rt.dueAt, rt.waitsForClocks = 0, next.Add(limits.MaxAge).Before(clocks.ForWriting(l.env))
			default:
				rt.dueAt = min(rt.dueAt, l.env.Boot()+min(next.Sub(before), limits.MaxAge)+time.Millisecond)
			}
		},
		damaged: func(actor.Context, *logpb.Gap) { rt.dueAt = 0 },
	}
}

// removeBefore removes the batches whose events all lie before an offset. The new start is always the end of a batch with
// events. If it were a later batch without, a reader at the same offset could no longer be told whether it has read this log's events.
func removeBefore(ctx context.Context, log packedLog, offset uint64) error {
	next, err := log.StartFor(ctx, offset)
	if start, _ := log.Bounds(); err != nil || next == start {
		return err
	}
	return log.TruncateStart(ctx, next)
}

// hideBefore is removeBefore, and also hides the rest of the events before the offset from readers.
func hideBefore(ctx context.Context, log packedLog, offset uint64) error {
	if err := removeBefore(ctx, log, offset); err != nil {
		return err
	}
	return log.RaiseFloor(ctx, offset)
}

// removeExactly removes nothing if a gap keeps the log from starting at an offset. A compacted log must start with an opening.
func removeExactly(ctx context.Context, log packedLog, offset uint64) error {
	next, err := log.StartFor(ctx, offset)
	if err != nil || next.Offset != offset {
		return err
	}
	return log.TruncateStart(ctx, next)
}
