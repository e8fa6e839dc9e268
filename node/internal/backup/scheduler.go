package backup

import (
	"cmp"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/backups/policy"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const (
	// watchInterval is how often a node reads the note and asks who leads, at most.
	watchInterval = time.Second
	// restMax limits the pause between two attempts or two checks, which is a tenth of the interval.
	restMax = 30 * time.Second
)

// Schedule describes the backups that a cluster takes by itself.
type Schedule struct {
	To          string // as the operator has written it
	Bucket      bucket.Bucket
	Every, Keep time.Duration
	// CheckEvery replaces checksPerKeep unless it is 0.
	CheckEvery  time.Duration
	EncryptTo   []string
	Recipients  packing.Recipients // parsed from EncryptTo
	ClusterName string
	// Lifecycle is nil unless the bucket can show its rules.
	Lifecycle bucket.Lifecycle
}

// GetStatus asks for a *client.BackupStatus, which is nil if the node has no schedule. Local message.
type GetStatus struct{}

// scheduler runs on each node that has a schedule. It shows the status. If its node is the writer, it
// starts attempts and checks when they are due. It never waits for the bucket.
type scheduler struct {
	*Schedule
	cfg    Config
	env    actors.Env
	log    *zap.Logger
	meters meters

	own     policy.Settings
	replica *consensus.Status // of the metadata on this node

	// All moments are times of Env.Boot.

	note   note
	newest points.Name
	// seenAt is not before the cut of the newest point, and madeAt is the best guess for it. Without a
	// point, both are the start of this actor.
	seenAt, madeAt time.Duration

	census    policy.Census // nil unless this node votes and has taken one
	count     *task         // takes the next census; may be nil
	countedAt time.Duration
	duty      duty
	staffedAt time.Duration // when the duty last had no error

	attempt, check *task // the latest ones, or nil
	// The cluster gets a rest until these moments, however long the tasks take.
	attemptFrom, checkFrom time.Duration

	archives archiveWatch

	reported  map[string]bool // by cause
	isStopped bool
}

// cutBegins is the job from whose beginning on a point has all that was acknowledged.
type cutBegins struct{ job }

// watchDue is the timer of the next [scheduler.watch]. It names its scheduler, because it may outlast a restart.
type watchDue struct{ of *scheduler }

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that has just stopped.
func (*watchDue) IgnoreDeadLetterLogging() {}

func (s *scheduler) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		s.start(ctx)
	case *actor.Stopping, *actor.Restarting:
		s.abandon()
		s.count.stop()
		s.archives.witness.stop()
		s.isStopped = true
	case *watchDue:
		if m.of == s {
			s.watch(ctx)
		}
	case *GetStatus:
		ctx.Respond(s.status())
	case *cutBegins:
		m.serve(ctx)
	case *job:
		m.serve(ctx)
	case *taskEnded:
		m.task.stop()
		s.archives.onEnd(s, m.task)
		switch rested := s.env.Boot() + min(s.every()/10, restMax); m.task {
		case s.attempt:
			s.attemptFrom = rested
		case s.check:
			s.checkFrom = rested
		case s.count:
			s.countedAt = s.env.Boot()
		}
	}
}

func (s *scheduler) start(ctx actor.Context) {
	system := actors.Of(ctx)
	s.env, s.log, s.meters = system.Env(), system.Log().Named("backup"), newMeters(system.Metrics())
	s.own, s.reported = s.settings(), map[string]bool{}
	s.seenAt, s.madeAt = s.env.Boot(), s.env.Boot()
	s.archives.catalog = topiclog.ArchivesOf(ctx.ActorSystem())
	s.watch(ctx)
}

// every returns the cluster's interval, or this node's until there is a policy.
func (s *scheduler) every() time.Duration { return cmp.Or(s.duty.policy.Every, s.Every) }

func (s *scheduler) votes() bool {
	return slices.ContainsFunc(s.replica.GetVoters(), func(p *consensus.Peer) bool { return p.GetNodeId() == s.cfg.NodeID })
}

// watch reads only this node's replica, so it leaves a quiesced group alone.
func (s *scheduler) watch(ctx actor.Context) {
	id := actors.RaftName(s.cfg.Group)
	if _, runs := ctx.ActorSystem().ProcessRegistry.GetLocal(id); !runs || s.cfg.ClusterID() == "" {
		s.abandon()
		s.watchLater(ctx)
		return
	}
	replica := ctx.ActorSystem().NewLocalPID(id)
	actors.Ask(ctx, replica, consensus.NewStaleQuery(noteQuery()), answerTimeout, func(res any, err error) {
		answer, err := answerOf[*consensus.Answer](res, err, true)
		if n, _, err := decodeNote(answer, err, s.cfg.ClusterID()); err == nil {
			s.observe(n)
		}
		actors.Ask(ctx, replica, &consensus.GetStatus{}, answerTimeout, func(res any, _ error) { s.onStatus(ctx, res) })
	})
}

func (s *scheduler) onStatus(ctx actor.Context, res any) {
	if s.isStopped {
		return
	}
	// Without an answer the node is busy, and the next ticket stops an attempt that is no longer wanted.
	if status, ok := res.(*consensus.Status); ok {
		s.replica = status
		s.act(ctx)
	}
	s.report(ctx)
	s.watchLater(ctx)
}

func (s *scheduler) watchLater(ctx actor.Context) {
	wait := min(watchInterval, s.every()/4)
	if left := s.dueAt() - s.env.Boot(); left > 0 {
		wait = min(wait, left)
	}
	s.env.After(wait, ctx.Self(), &watchDue{s})
}

// act starts and stops the tasks.
func (s *scheduler) act(ctx actor.Context) {
	if s.votes() {
		s.keepCensus(ctx)
	} else {
		s.census = nil
	}
	now := s.env.Boot()
	s.duty = s.dutyBy(&s.note)
	if s.duty.err == nil {
		s.staffedAt = now
	}
	s.witnessMarker(ctx)
	if s.duty.writer != s.cfg.NodeID {
		s.abandon()
		return
	}
	if !s.attempt.runs() && now >= s.dueAt() {
		s.attempt = s.newTask(ctx)
		a := &attempt{task: s.attempt, token: s.attempt.c.newID()}
		a.start(ctx, a.run, a.noteError)
	}
	if !s.check.runs() && s.checkIsDue(now) {
		s.check = s.newTask(ctx)
		k := &check{task: s.check}
		k.start(ctx, k.run, k.noteError)
	}
	s.checkArchives(ctx, now)
}

// dueAt returns when the next attempt begins.
func (s *scheduler) dueAt() time.Duration {
	if s.archives.catalog.PointWanted() != 0 {
		return s.archives.urgentFrom
	}
	if n := &s.note; max(n.brokenThrough(), n.Logs.brokenThrough()) >= s.newest.Ticket || n.Policy.Target != s.duty.policy.Target { // also if there is no point
		return s.attemptFrom
	}
	if released := s.note.Logs.Released; released != 0 && released == s.newest.Complete {
		return s.attemptFrom
	}
	return max(s.madeAt+s.every(), s.attemptFrom)
}

// mayCheck reports whether the points are at this node's destination.
func (s *scheduler) mayCheck(n *note) bool {
	return n.hasPointHere() && (n.Policy.IsZero() || n.Policy.To == s.own.To)
}

func (s *scheduler) checkIsDue(now time.Duration) bool {
	c, period := s.note.Checks, max(cmp.Or(s.CheckEvery, cmp.Or(s.duty.policy.Keep, s.Keep)/checksPerKeep), s.every())
	return now >= s.checkFrom && s.mayCheck(&s.note) && (c.Wanted || c.Next != 0 || s.elapsedAt(s.newest, now) >= c.Began+period)
}

// observe follows the note, so that the schedule goes on if this node becomes the writer.
func (s *scheduler) observe(n *note) {
	if found := n.Losses.unaccepted().Without(s.note.Losses.Broken...); len(found) > 0 {
		s.log.Warn("restore points are broken", zap.Stringer("points", found), zap.String("reason", n.Losses.Reason))
	}
	if was := s.note.Policy; !was.IsZero() && !n.Policy.IsZero() && was.Target != n.Policy.Target {
		s.log.Warn("restore points have another destination or other keys from now on", zap.Bool("moved", was.To != n.Policy.To), zap.Bool("encrypted", n.Encrypted))
	}
	s.note = *n
	newest := n.newest()
	if newest.Ticket == s.newest.Ticket && newest.Token == s.newest.Token {
		return
	}
	now, age := s.env.Boot(), max(s.env.Now().Sub(newest.Time), 0)
	if newest.Ticket == 0 {
		age = 0
	}
	s.newest, s.seenAt, s.madeAt = newest, now, now-age
}

// elapsedAt returns the elapsed time of a point that follows another and has its cut at a time. It
// counts only time that this node has seen pass, so no wall clock can make points expire early.
func (s *scheduler) elapsedAt(previous points.Name, at time.Duration) time.Duration {
	if previous.Ticket == 0 || previous.Ticket != s.newest.Ticket {
		return previous.Elapsed
	}
	return previous.Elapsed + max(at-s.seenAt, 0).Truncate(time.Millisecond)
}

func (s *scheduler) abandon() {
	s.attempt.stop()
	s.check.stop()
	s.archives.check.stop()
}
