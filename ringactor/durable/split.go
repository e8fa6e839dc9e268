package durable

import (
	"cmp"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

// A split has these steps. DESIGN.md has the reasons.
//
//  1. The metadata get a child that is filling. Its group is created like any other.
//  2. The parent copies the child's records to it while it goes on serving (handover.go).
//  3. It pauses until the child has all, and seals itself with an entry.
//  4. It lets the metadata finish the split. That is the moment at which the keys move.
//  5. Both halves see that, write their new share, and serve. The parent sweeps out the rest.
//
// Before step 4 an operator can stop it. The metadata then refuse to finish it, and the parent serves
// all its keys again and lets them remove the child.

const (
	finishTimeout = 2 * time.Second
	finishPause   = 100 * time.Millisecond

	// While a partition has requests, a copy or a sweep rests after each step, restFactor times as
	// long as that took, and at most maxRest.
	restFactor = 2
	maxRest    = 200 * time.Millisecond
	// servingFor is for how long a request makes them rest.
	servingFor = time.Second
)

// course is what a leader has to do for splits. The zero value is to serve.
type course struct {
	next    *effects.Share // is to be written before anything else
	filling bool           // it serves only its parent
	child   uint64         // the group id of the child that the metadata call filling, or 0
	ending  effects.Ending // of that child's split, which the metadata are to learn; 0 until it is known
}

// courseOf compares a share with the metadata, which may be older than the share. They can't be if
// the share has another origin: a restore or a repair has come in between, and a node runs the group
// only once it knows of that.
func courseOf(share *effects.Share, g partition.Group, origin uint64, directory effects.Directory) course {
	kind, self, own := directory.Kind(g.Kind), directory.Partition(g.Kind, g.Partition), share.GetOrigin() == origin
	switch {
	case kind.ID == 0 || kind.ID > g.KindID:
		return course{}
	case !kind.Has(g.Partition):
		return course{filling: self.Filling && (!own || share.GetFilledBy() != 0)}
	case self.GroupID > g.KindID && share.GetFilledBy() != 0: // another group has got the keys
		return course{filling: true}
	}
	modulus := kind.Modulus(g.Partition)
	next := directory.Partition(g.Kind, kind.NextChild(g.Partition))
	child := next.FillingID()
	adopt := course{next: &effects.Share{Modulus: modulus, Partition: g.Partition, Origin: origin, Sweeps: true}}
	switch {
	case share.GetFilledBy() != 0:
		adopt.next.Sweeps = share.GetSweeps() || !own // a repair may have used it for a later child
		return adopt
	case share.GetModulus() < modulus, share != nil && share.GetPartition() != g.Partition:
		return adopt
	case share.GetModulus() > modulus && own:
		return course{}
	case share.GetModulus() > modulus && next.Stopped:
		return course{child: child, ending: effects.FinishAnyway}
	case share.GetModulus() > modulus && child != 0: // a backup has the metadata from before step 4
		return course{child: child, ending: effects.Finish}
	case share.GetModulus() > modulus: // a recovery has lost the child
		return adopt
	case share.GetSealedFor() == 0 && next.Stopped:
		return course{child: child, ending: effects.Cancel}
	case share.GetSealedFor() == 0:
		return course{child: child}
	case !own || cannotFinish(share.GetSealedFor(), next, directory.Index()):
		unsealed := proto.CloneOf(share)
		unsealed.Origin, unsealed.SealedFor = origin, 0
		return course{next: unsealed}
	}
	return course{child: share.GetSealedFor(), ending: effects.Finish}
}

// cannotFinish reports whether metadata at a log index show that the child with a group id will never
// get its keys. Older metadata, which may have no child or that of an earlier split, show nothing.
func cannotFinish(groupID uint64, child effects.Partition, index uint64) bool {
	switch {
	case !child.Filling: // the split was cancelled
		return index >= groupID
	case child.GroupID == groupID:
		return child.Stopped
	}
	return child.GroupID > groupID // it was repaired, or another split has begun
}

// splitting is the state of a leader for splits.
type splitting struct {
	course
	// The course follows from these.
	directory effects.Directory
	share     *effects.Share

	handover *handover     // nil unless a child is being filled
	beginAt  time.Duration // the earliest time of the next one
	copyAt   time.Duration // the earliest time at which one may copy
	pause    time.Duration // after the next one that fails

	pausedAt time.Duration // 0 unless requests wait for the end of a split

	reporting bool
	reportAt  time.Duration

	sweeping bool // a job is queued or in flight
	swept    sweep
	sweepAt  time.Duration // the earliest time of the next step

	restsUntil time.Duration // see servingFor
}

// sweep is how far the records are removed that are not of a share.
type sweep struct {
	of   [3]uint64 // modulus, parent and attempt of the share
	walk walk
}

func (s *server) course() course {
	sp := &s.split
	if directory := s.around.cluster.Directory(); directory != sp.directory || s.head.share != sp.share {
		sp.directory, sp.share = directory, s.head.share
		sp.course = courseOf(sp.share, s.cfg.Group, s.around.origin, directory)
		if sp.ending == effects.Cancel { // the next split doesn't inherit the waits of this one
			sp.beginAt, sp.copyAt, sp.pause = 0, 0, 0
		}
	}
	return sp.course
}

// isOpen reports whether the partition has keys, and may give them turns.
func (s *server) isOpen() bool {
	c := s.course()
	return s.serving && c.next == nil && !c.filling && !s.head.share.Rests()
}

// mayEvaluate reports whether splits let a batch of requests begin. It first proposes the entries
// that they need.
func (s *server) mayEvaluate(ctx actor.Context) bool {
	if next := s.nextShare(); next != nil {
		if !s.checkClock(ctx) {
			return false
		}
		s.proposeShare(ctx, next)
	}
	if s.course().filling {
		return s.entryNeeded || s.waiting.count > 0 && isForFilling(s.waiting.first.first)
	}
	return s.isOpen() && !s.holdsBack(ctx)
}

// nextShare returns the share that is to be written now, or nil.
func (s *server) nextShare() *effects.Share {
	c, share, h := s.course(), s.head.share, s.split.handover
	if h != nil && (h.group != c.child || c.ending == effects.Cancel) {
		s.split.handover, h = nil, nil
		s.endPause()
	}
	switch {
	case c.next != nil:
		return c.next
	case h != nil && h.isComplete():
		sealed := proto.CloneOf(share)
		sealed.SealedFor = h.group
		return sealed
	case h != nil || c.child == 0 || c.ending != 0 || share.GetSweeps() || s.head.effectState().HoldCount() > 0 || s.env.Boot() < s.split.beginAt:
		return nil
	}
	return &effects.Share{Modulus: share.GetModulus(), Partition: s.cfg.Group.Partition, Origin: s.around.origin, Attempt: share.GetAttempt() + 1}
}

// proposeShare proposes an entry that changes only the share, and what follows from that.
func (s *server) proposeShare(ctx actor.Context, next *effects.Share) {
	old, child := s.head.share, s.course().child
	b := s.newBatch()
	b.setShare(next)
	moved := next.GetModulus() != old.GetModulus() || old.GetFilledBy() != 0 || old != nil && old.GetPartition() != next.GetPartition()
	if moved && b.effects.Epoch() != nil {
		b.beginEpoch() // or both halves would give out the same numbers in one epoch
	}
	if s.hasStateOfParent() {
		b.dropReports()
	}
	s.split.handover = nil
	s.propose(ctx, b)
	switch {
	case moved:
		if pause := s.endPause(); pause > 0 {
			s.log.Info("the partition is split", zap.Uint32("modulus", next.GetModulus()), zap.Duration("pause", pause))
		}
		s.attempts.abandonOthers(next)
		s.review.busy = busyness{since: s.env.Boot()}
	case next.GetAttempt() > old.GetAttempt() && s.serving:
		s.endPause()
		s.beginHandover(b, child)
	case next.GetSealedFor() == 0:
		s.endPause()
	}
	if moved || next.GetSealedFor() != old.GetSealedFor() {
		s.courier = nil
	}
}

// hasStateOfParent reports whether a repair has given this child the state of an ancestor.
func (s *server) hasStateOfParent() bool {
	g := s.cfg.Group
	_, isChild := s.around.cluster.Directory().Kind(g.Kind).Parent(g.Partition)
	return isChild && s.head.share.GetPartition() != g.Partition
}

// endPause returns for how long requests have waited for a split, 0 if they haven't.
func (s *server) endPause() (pause time.Duration) {
	if s.split.pausedAt != 0 {
		pause, s.split.pausedAt = s.env.Boot()-s.split.pausedAt, 0
		s.metrics.splitPauses.Observe(pause.Seconds())
	}
	return pause
}

// tendSplit does the work of splits that needs no request.
func (s *server) tendSplit(ctx actor.Context) {
	if !s.serving {
		return
	}
	c, sp, now := s.course(), &s.split, s.env.Boot
	switch {
	case c.ending != 0 && !sp.reporting && now() < sp.reportAt:
		s.tendIn(ctx, sp.reportAt-now())
	case c.ending != 0:
		if !sp.reporting && (c.ending == effects.Cancel || len(s.inFlight) == 0) { // a seal must be committed
			s.reportEnding(ctx, c)
		}
	case sp.handover != nil:
		s.handOver(ctx, sp.handover)
	case c.child != 0 && now() < sp.beginAt:
		s.tendIn(ctx, sp.beginAt-now())
	}
	if share := s.head.share; share.GetSweeps() && !sp.sweeping && (s.isOpen() || c.filling && share.GetFilledBy() != 0) {
		s.queueSweep(ctx)
	}
}

// afterRest returns when the next step may begin after one that has ended now.
func (s *server) afterRest(began time.Duration) time.Duration {
	now := s.env.Boot()
	if now >= s.split.restsUntil {
		return now
	}
	return now + min(restFactor*(now-began), maxRest)
}

// reportEnding lets the metadata end the split. The server learns the outcome from the directory.
func (s *server) reportEnding(ctx actor.Context, c course) {
	s.split.reporting = true
	s.ask(ctx, ctx.Parent(), &effects.Sealed{Group: s.name, ChildGroupID: c.child, Ending: c.ending}, finishTimeout, func(res any, _ error) {
		pause := finishPause
		if finished, ok := res.(*effects.Finished); ok && finished.Err == nil {
			pause = finishTimeout
		}
		s.split.reporting, s.split.reportAt = false, s.env.Boot()+pause
		s.advance(ctx)
	})
}

func (s *server) queueSweep(ctx actor.Context) {
	began := s.env.Boot()
	if began < s.split.sweepAt {
		s.tendIn(ctx, s.split.sweepAt-began)
		return
	}
	var next sweep
	s.split.sweeping = true
	s.queueJob("", &job{
		run: func(b *batch, _ *request) { next = b.sweep(s.split.swept) },
		done: func() {
			s.split.sweeping, s.split.swept, s.split.sweepAt = false, next, s.afterRest(began)
			s.stall.progressAt = s.env.Boot()
		},
	})
}

// forgetSplit is called when a term ends.
func (s *server) forgetSplit() {
	s.split = splitting{reporting: s.split.reporting, copyAt: s.split.copyAt}
}

func (b *batch) setShare(share *effects.Share) {
	b.edits++
	b.entry.Share = share
}

// share returns the share after the changes so far.
func (b *batch) share() *effects.Share { return cmp.Or(b.entry.Share, b.base.share) }

func (b *batch) addParts(parts ...*Entry) {
	for _, part := range parts {
		b.edits++
		b.size += part.SizeVT()
		b.entry.Parts = append(b.entry.Parts, part)
	}
}

// sweep removes further records that are not of the share, and returns where to go on.
func (b *batch) sweep(from sweep) sweep {
	share := b.share()
	if !share.GetSweeps() {
		return sweep{}
	}
	if of := [...]uint64{uint64(share.GetModulus()), share.GetFilledBy(), share.GetAttempt()}; from.of != of {
		from = sweep{of: of, walk: walk{low: b.around.low}}
	}
	if len(b.entry.Parts) > 0 { // they are not in the base
		return from
	}
	if b.addParts(from.walk.sweepStep(&b.base, share)...); from.walk.stage < walkEnded {
		return from
	}
	share = proto.CloneOf(share)
	if share.Sweeps = false; share.FilledBy != 0 {
		share.Position = 1
		b.addParts(&Entry{Effects: []*effects.Change{effects.Forget()}})
	}
	b.setShare(share)
	return sweep{}
}
