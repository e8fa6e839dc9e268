package replica

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/segments"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/tiering"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// Once a log has an index of an archive, the index says where the log starts, and the leader removes from the disks only
// what the index has deleted or released. The leader changes no index itself. It reports to its node's archiver, which
// wakes it after each change.

// archiveLink is the part of a replica that follows the index, in the node's copy of the metadata.
type archiveLink struct {
	r    *replica
	node *tiering.Node
	key  string
	wake func()
	// last and mayRemove were read from the table with the log index readAt. Keeping that table would let each idle replica
	// hold on to another version of the metadata. An index never goes away, but the table is emptied when the node stops.
	readAt    uint64
	last      *archive.Index
	mayRemove bool
	// sent is the last report. hasJoined means that there was one.
	sent      tiering.Report
	hasJoined bool
}

func (a *archiveLink) start(ctx actor.Context, r *replica) {
	root, self := ctx.ActorSystem().Root, ctx.Self()
	a.r, a.node = r, tiering.Of(ctx.ActorSystem())
	a.key = archive.IndexKey(r.Key().TopicID, r.Key().Partition)
	a.wake = func() { root.Send(self, tick{}) }
}

// index returns nil if the log has none.
func (a *archiveLink) index() *archive.Index {
	if at := a.r.node.view.Table().Index; at != a.readAt && a.r.disk.isFiles {
		a.readAt = at
		x := a.node.IndexAt(a.key)
		a.mayRemove = x != nil && a.node.MayRemove(x)
		if x != nil {
			a.last = x
		}
	}
	return a.last
}

// released returns the offset up to which the disks may drop events that are in the archive.
func (a *archiveLink) released() uint64 {
	if x := a.index(); a.mayRemove {
		return x.Removable(a.r.disk.start.Offset)
	}
	return 0
}

// allowsStart reports whether the disks may start at an offset. After a restore, a follower may start later than that.
func (a *archiveLink) allowsStart(offset uint64) bool {
	x := a.index()
	return x == nil || offset <= max(x.Start, a.released())
}

// publish tells the archiver what has changed.
func (a *archiveLink) publish() {
	var report tiering.Report
	l := a.r.leading()
	if a.index() == nil && !a.hasJoined && (l == nil || !l.retention.limits.IsTiered() || !a.r.disk.isFiles) {
		return
	}
	if l != nil && l.marker != nil && !l.superseded {
		report = l.retention.report()
	}
	if !a.hasJoined || report != a.sent {
		a.sent, a.hasJoined = report, true
		a.node.Tell(&tiering.Replica{Log: logcopy.Key(a.r.Key()), Disk: a.r.disk.room, Wake: a.wake, Report: report})
	}
}

func (a *archiveLink) stop() {
	if a.hasJoined {
		a.node.Tell(&tiering.Replica{Log: logcopy.Key(a.r.Key()), HasLeft: true})
	}
}

// logStart returns the position before the oldest event that readers get, from the disks or from the archive.
func (r *replica) logStart() topic.Position {
	local, x := r.disk.readableStart(), r.archive.index()
	if x == nil || x.Start == local.Offset || x.Start < r.disk.Floor.Offset {
		return local
	}
	return topic.Position{Offset: x.Start}
}

// archivedTo returns the offset up to which readers must go to the archive, or 0 if the disk has the whole log.
func (r *replica) archivedTo() uint64 {
	if local := r.disk.readableStart().Offset; r.logStart().Offset < local {
		return local
	}
	return 0
}

func (r *replica) oldestMs() int64 {
	if r.archivedTo() > 0 {
		return r.archive.index().OldestMs
	}
	return r.disk.OldestMs
}

// reachArchive returns the job that precedes a leader's marker, or nil. After an accepted loss or a restore, the elected
// copy may lack events that the archive has, or that the index has deleted. New events must not get their offsets, so the
// copy begins again after them. No deposed leader can change the index once this one is elected.
func (l *leader) reachArchive() *job {
	x := l.archive.index()
	if l.marker != nil || l.hasReachedArchive || x == nil {
		return nil
	}
	end := topic.Position(x.End)
	// A copy that has survived a restore may come from a later history than the index.
	isLater := !l.archive.node.IsOwn(x) && l.disk.end.Epoch > end.Epoch
	needsEnd := x.HasSections() && storage.Compare(l.disk.start, end) < 0 && !isLater
	afterDeleted := topic.Position{Epoch: l.epoch - 1, Offset: x.Start}
	return &job{
		pool: &l.node.writing,
		work: func(ctx context.Context, log packedLog) error {
			_, own := log.Bounds()
			if needsEnd {
				_, contains, err := epochEnd(ctx, log, end)
				if segments.GapOf(err) != nil { // the gap hides where the epoch ends
					contains, err = own.Offset >= end.Offset, nil
				}
				if err != nil || contains {
					return err
				}
				return log.ResetWith(ctx, end, nil)
			}
			if own.Offset < x.Start {
				return log.ResetWith(ctx, afterDeleted, nil)
			}
			return nil
		},
		then:    func(actor.Context) { l.hasReachedArchive = true },
		full:    func(ctx actor.Context) { l.fail(ctx, segments.ErrFull) },
		damaged: func(ctx actor.Context, _ *logpb.Gap) { l.fail(ctx, storage.ErrDamaged) },
	}
}

// tier is what a leader's retention remembers for a log with an index.
type tier struct {
	// index and released are those that the last check has seen, or that the next one is due for.
	index    *archive.Index
	released uint64
	// report has the results of the last check, and bytes the size of the log after it.
	report tiering.Report
	bytes  int64
}

// followArchive makes the next check due at once if the index has changed.
func (rt *retention) followArchive() {
	a, t := &rt.l.archive, &rt.tier
	if x := a.index(); x != nil && (x != t.index || a.released() != t.released) {
		t.index, t.released = x, a.released()
		rt.dueAt, rt.notBefore = 0, 0
	}
}

// hasGrownMuch reports whether the next check shouldn't wait for its pause, so that uploads keep up with a busy log.
func (rt *retention) hasGrownMuch() bool {
	return rt.tier.index != nil && rt.l.disk.Bytes-rt.tier.bytes >= rt.l.archive.node.SectionBytes()/4
}

func (rt *retention) report() tiering.Report {
	r := rt.tier.report
	r.Epoch, r.Limits = rt.l.epoch, rt.limits
	if r.Revision == 0 {
		r.Disks.Start = archive.Position(rt.l.disk.start)
	}
	r.TrimTo = rt.l.disk.Floor.Offset // only a trim sets it
	for _, t := range rt.trims {
		if t.isChecked {
			r.TrimTo = max(r.TrimTo, t.before.Offset)
		}
	}
	return r
}

// isBeyondIndex reports whether a trim may not touch the disks yet, because the index must start there first.
func (rt *retention) isBeyondIndex(t *trim) bool {
	x := rt.l.archive.index()
	return x != nil && x.Start < t.before.Offset
}

func (rt *retention) needsJob(t *trim) bool {
	return !t.isDone && (!t.isChecked || !rt.isBeyondIndex(t))
}

// tierStep is the part of a check of the retention that a log with an index has instead of removing what has expired.
type tierStep struct {
	tiering.Report
	index          *archive.Index
	released, high uint64
	// The disks keep the events from before on, and next is the time of the first of those.
	before, next time.Time
}

// newTierStep returns nil for a log without an index.
func (rt *retention) newTierStep() *tierStep {
	l := rt.l
	x := l.archive.index()
	if x == nil {
		return nil
	}
	s := &tierStep{index: x, released: l.archive.released(), high: l.safe}
	s.Revision, s.Limits, s.Expired = x.Revision, rt.limits, rt.tier.report.Expired
	if now, ok := l.node.view.Time().ForExpiry(l.env); ok && rt.limits.LocalAge > 0 {
		s.before = now.Add(-rt.limits.LocalAge)
	}
	return s
}

// run gets the offset up to which the disks' events have outlived the whole retention.
func (s *tierStep) run(ctx context.Context, log packedLog, expired uint64) (err error) {
	start, _ := log.Bounds()
	if expired > start.Offset { // otherwise it says nothing about the events in the archive
		s.Expired = max(s.Expired, expired)
	}
	s.Surplus, s.next, err = log.Expired(ctx, s.before, s.Limits.LocalBytes)
	if err != nil {
		return err
	}
	s.Surplus = min(s.Surplus, s.high)
	if err := removeBefore(ctx, log, min(s.Surplus, s.released)); err != nil {
		return err
	}
	if err := hideBefore(ctx, log, min(s.index.Start, s.high)); err != nil {
		return err
	}
	files, _ := log.(segments.Log) // only they have an index
	s.PendingBytes, err = files.BytesFrom(ctx, s.index.End.Offset)
	return err
}

// finishTierStep accepts nil.
func (rt *retention) finishTierStep(s *tierStep) {
	l := rt.l
	if s == nil || s.Limits != rt.limits {
		return
	}
	s.Disks = archive.Disks{Start: archive.Position(l.disk.start), ArchivedBytes: l.disk.Bytes - s.PendingBytes}
	rt.tier.report, rt.tier.bytes = s.Report, l.disk.Bytes
	switch age := rt.limits.LocalAge; {
	case age == 0 || s.next.IsZero():
	case s.before.IsZero():
		rt.dueAt = 0
	default:
		rt.dueAt = min(rt.dueAt, l.env.Boot()+min(s.next.Sub(s.before), age)+time.Millisecond)
	}
}

// PageOf returns a reader's next events from batches of the archive, as a replica would from its disk.
func PageOf(batches []*logpb.Batch, from uint64, maxBytes int, keepsKafka bool) ([]*logpb.Batch, error) {
	q := query{from: topic.Position{Offset: from}, maxBytes: maxBytes, keepsKafka: keepsKafka}
	page, _, err := pageOf(batches, q, batches[len(batches)-1].End().Offset)
	return page, err
}
