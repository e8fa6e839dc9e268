package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// watchInterval is how often a node reads the note and asks whether it leads, at most.
	watchInterval = time.Second
	// lateAfter is added to twice the schedule's interval to give the age at which a point is overdue.
	lateAfter = time.Minute
)

// Schedule describes the backups that a cluster takes by itself.
type Schedule struct {
	To          string // as the operator has written it
	Bucket      bucket.Bucket
	Every, Keep time.Duration
	EncryptTo   []string
	Recipients  packing.Recipients // parsed from EncryptTo
	ClusterName string
}

// GetStatus asks for a *client.BackupStatus, which is nil if the node has no schedule. Local message.
type GetStatus struct{}

// scheduler runs on each node that has a schedule. It shows the status, and starts an attempt when one is
// due and its node leads the metadata. It never waits for the bucket.
type scheduler struct {
	*Schedule
	cfg    Config
	env    actors.Env
	log    *zap.Logger
	meters meters
	reads  *collector // only asks this node

	note   note
	newest points.Name
	// seenAt is not before the cut of the newest point, and madeAt is the best guess for it. Without a
	// point, both are the start of this actor. They and dueAt are times of Env.Boot.
	seenAt, madeAt time.Duration
	dueAt          time.Duration

	running  *attempt // nil between attempts
	cancel   func()
	reported bool
}

type meters struct {
	points, errors, uploaded actors.Counter
	age, failing, hold       actors.Gauge
}

// job is the part of an attempt that needs the actor. The attempt waits until run calls done.
type job struct {
	of  *attempt
	run func(ctx actor.Context, done func(error))
}

// cutBegins is the job from whose beginning on a point has all that was acknowledged.
type cutBegins struct{ job }

type (
	jobDone      struct{ err error }
	attemptEnded struct{ attempt *attempt }
)

// IgnoreDeadLetterLogging keeps protoactor quiet about an attempt that was given up.
func (*job) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet about an attempt that was given up.
func (*jobDone) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that has just stopped.
func (*attemptEnded) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that has just stopped.
func (*step) IgnoreDeadLetterLogging() {}

func (s *scheduler) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		s.start(ctx)
	case *actor.Stopping, *actor.Restarting:
		s.abandon(ctx)
		s.reads.ended = true
	case *step:
		m.run()
	case *GetStatus:
		ctx.Respond(s.status())
	case *cutBegins:
		s.run(ctx, &m.job)
	case *job:
		s.run(ctx, m)
	case *attemptEnded:
		if m.attempt == s.running {
			s.abandon(ctx)
			s.dueAt = max(s.dueAt, s.env.Boot()+s.Every/10) // the cluster gets a rest however long points take
		}
	}
}

func (s *scheduler) start(ctx actor.Context) {
	system := actors.Of(ctx)
	s.env, s.log = system.Env(), system.Log().Named("backup")
	m := system.Metrics()
	s.meters = meters{
		points:   m.Counter("rivven_backup_points_total", "Restore points that this node has written."),
		errors:   m.Counter("rivven_backup_errors_total", "Steps of restore points that have failed on this node."),
		uploaded: m.Counter("rivven_backup_uploaded_bytes_total", "Bytes that this node has written to the destination of backups."),
		age:      m.Gauge("rivven_backup_age_seconds", "Age of the newest restore point, or the time since the node started if there is none."),
		failing:  m.Gauge("rivven_backup_failing", "1 while the schedule of backups has an error, or its next point is overdue."),
		hold:     m.Gauge("rivven_backup_hold_seconds", "For how long the last restore point of this node held messages."),
	}
	s.seenAt, s.madeAt = s.env.Boot(), s.env.Boot()
	s.reads = s.newCollector(ctx)
	s.watch(ctx)
}

func (s *scheduler) newCollector(ctx actor.Context) *collector {
	c := &collector{cfg: s.cfg, timeout: answerTimeout, forPoints: true}
	c.init(ctx)
	return c
}

// watch reads only this node's replica, so it leaves a quiesced group alone.
func (s *scheduler) watch(ctx actor.Context) {
	c := s.reads
	again := func() {
		wait := min(watchInterval, s.Every/4)
		if left := s.dueAt - s.env.Boot(); left > 0 {
			wait = min(wait, left)
		}
		c.after(ctx, wait, func() { s.watch(ctx) })
	}
	if _, runs := ctx.ActorSystem().ProcessRegistry.GetLocal(actors.RaftName(c.own.name)); !runs || s.cfg.ClusterID() == "" {
		s.abandon(ctx)
		again()
		return
	}
	c.readNote(ctx, consensus.NewStaleQuery(&metadata.GetConfig{Key: noteKey}), func(n *note, _ uint64, err error) {
		if err == nil {
			s.observe(n)
		}
		ask(ctx, c, c.nodes[s.cfg.NodeID], actors.RaftName(c.own.name), &consensus.GetStatus{}, answerTimeout, func(st *consensus.Status, err error) {
			switch {
			case err != nil: // the node is busy, and the next ticket stops an attempt that is no longer wanted
			case st.GetRole() != consensus.RoleLeader:
				s.abandon(ctx)
			case s.running == nil && s.env.Boot() >= s.dueAt:
				s.begin(ctx)
			}
			s.report(ctx, st.GetRole())
			again()
		})
	})
}

// observe follows the note, so that the schedule goes on if this node becomes the leader.
func (s *scheduler) observe(n *note) {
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
	s.dueAt = s.madeAt + s.Every
}

// elapsedAt returns the elapsed time of a point that follows another and has its cut at a time. It
// counts only time that this node has seen pass, so no wall clock can make points expire early.
func (s *scheduler) elapsedAt(previous points.Name, at time.Duration) time.Duration {
	if previous.Ticket == 0 || previous.Ticket != s.newest.Ticket {
		return previous.Elapsed
	}
	return previous.Elapsed + max(at-s.seenAt, 0).Truncate(time.Millisecond)
}

func (s *scheduler) begin(ctx actor.Context) {
	c := s.newCollector(ctx)
	a := &attempt{Schedule: s.Schedule, scheduler: s, c: c, system: ctx.ActorSystem(), actor: ctx.Self(), token: c.rand.Uint64()}
	s.running = a
	s.cancel = actors.Go(ctx, 0, func(ctx context.Context) {
		defer a.system.Root.Send(a.actor, &attemptEnded{a})
		a.run(ctx)
	})
}

func (s *scheduler) abandon(ctx actor.Context) {
	if a := s.running; a != nil {
		s.cancel()
		a.c.endCut(ctx)
		a.c.ended, s.running = true, nil
	}
}

func (s *scheduler) run(ctx actor.Context, j *job) {
	if j.of != s.running {
		ctx.Respond(&jobDone{errSuperseded})
		return
	}
	sender := ctx.Sender()
	j.run(ctx, func(err error) { ctx.Send(sender, &jobDone{err}) })
}

func (s *scheduler) age() time.Duration { return s.env.Boot() - s.madeAt }

func (s *scheduler) isOverdue() bool { return s.age() > 2*s.Every+lateAfter }

func (s *scheduler) status() *client.BackupStatus {
	status := &client.BackupStatus{To: s.To, EveryMs: s.Every.Milliseconds(), Point: s.newest.Ticket, Overdue: s.isOverdue(), Error: s.note.Error}
	if s.newest.Ticket != 0 {
		status.Time, status.AgeMs = s.newest.Time, s.age().Milliseconds()
	}
	return status
}

// report keeps the metrics and the finding current. The other voters report, too, once a point is
// overdue, because the leader may have no schedule.
func (s *scheduler) report(ctx actor.Context, role consensus.Role) {
	failing := s.note.Error != "" || s.isOverdue()
	s.meters.age.Set(s.age().Seconds())
	if failing {
		s.meters.failing.Set(1)
	} else {
		s.meters.failing.Set(0)
	}
	problem := actors.Problem{Cause: string(client.CauseBackupFailing)}
	if failing && role == consensus.RoleLeader || s.isOverdue() && role == consensus.RoleFollower {
		problem.Message = fmt.Sprintf("the newest restore point is %v old", s.age().Round(time.Second))
		if s.newest.Ticket == 0 {
			problem.Message = "there is no restore point yet"
		}
		problem.NextStep = `look at the log of the metadata's leader, and test its destination with "rivven-node config check FILE --backup"`
		if s.note.Error != "" {
			problem.Message += ", and backups fail: " + s.note.Error
		} else {
			problem.NextStep = "wait if a large upload is under way; otherwise make sure that every group has a quorum and that all nodes have the setting backup.to, and " + problem.NextStep
		}
	}
	if problem.Message != "" || s.reported {
		actors.ReportProblem(ctx.ActorSystem(), problem)
	}
	s.reported = problem.Message != ""
}
