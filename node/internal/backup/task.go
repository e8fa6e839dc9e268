package backup

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
)

const (
	// patience is for how long a step may fail before the status says so, unless points are due more often.
	patience      = 10 * time.Second
	errorBytesMax = 400
)

var errSuperseded = errors.New("another attempt has begun")

// task is work of the scheduler that waits for the cluster or the bucket: an attempt, a check or a census. It runs
// outside of the actor, and sends the actor a job for all that touches the scheduler's state.
type task struct {
	*Schedule
	scheduler *scheduler // only jobs may use what changes in it
	c         *cluster
	system    *actor.ActorSystem
	actor     *actor.PID

	// Only the actor uses these two.
	cancel   func()
	hasEnded bool

	note note // as this task has last written it
	// complain puts the error of a step that keeps failing into the note.
	complain func(ctx context.Context, text string) error
}

// job is the part of a task that runs in the actor.
type job struct {
	of  *task
	run func() error
}

type (
	jobDone   struct{ err error }
	taskEnded struct{ task *task }
)

// IgnoreDeadLetterLogging keeps protoactor quiet about a task that was given up.
func (*job) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet about a task that was given up.
func (*jobDone) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps protoactor quiet about a node that has just stopped.
func (*taskEnded) IgnoreDeadLetterLogging() {}

func (s *scheduler) newTask(ctx actor.Context) *task {
	c := newPublicCluster(ctx, s.cfg)
	return &task{Schedule: s.Schedule, scheduler: s, c: c, system: ctx.ActorSystem(), actor: ctx.Self()}
}

func (t *task) start(ctx actor.Context, run func(context.Context), complain func(context.Context, string) error) {
	t.complain = complain
	t.cancel = actors.Go(ctx, 0, func(ctx context.Context) {
		defer t.system.Root.Send(t.actor, &taskEnded{t})
		run(ctx)
	})
}

// runs and stop are for the actor, and accept nil.
func (t *task) runs() bool { return t != nil && !t.hasEnded }

func (t *task) stop() {
	if t.runs() {
		t.cancel()
		t.c.releaseHolds()
		t.hasEnded = true
	}
}

func (j *job) serve(ctx actor.Context) {
	if !j.of.runs() {
		ctx.Respond(&jobDone{errSuperseded})
		return
	}
	ctx.Respond(&jobDone{j.run()})
}

// do runs a job in the actor, and waits for it.
func (t *task) do(ctx context.Context, run func() error) error {
	return t.await(ctx, &job{t, run})
}

func (t *task) await(ctx context.Context, job any) error {
	answer, err := live.Ask(ctx, t.system, t.actor, job)
	if done, ok := answer.(*jobDone); ok {
		return done.err
	}
	return errors.Join(errSuperseded, err)
}

// insist repeats a step until it succeeds or the task has to end.
func (t *task) insist(ctx context.Context, step func() error) error {
	env, pauses := t.scheduler.env, backoff.Policy{Min: 100 * time.Millisecond, Max: min(t.Every, 30*time.Second)}
	began := env.Boot()
	for pause := pauses.Min; ; pause = pauses.After(pause) {
		err := step()
		if err == nil || errors.Is(err, errSuperseded) || ctx.Err() != nil {
			return err
		}
		t.scheduler.meters.errors.Add(1)
		if env.Boot()-began >= min(patience, t.Every) {
			if err := t.complain(ctx, oneLine(err)); errors.Is(err, errSuperseded) {
				return err
			}
		}
		if err := live.Sleep(ctx, t.system, pause); err != nil {
			return err
		}
	}
}

func oneLine(err error) string {
	text := strings.Join(strings.Fields(err.Error()), " ")
	return strings.ToValidUTF8(text[:min(len(text), errorBytesMax)], "")
}

// changeNote runs change in the actor, and so does written, unless it is nil.
func (t *task) changeNote(ctx context.Context, change func(*note) error, written func()) error {
	n, err := t.c.changeNote(ctx, func(n *note) error {
		return t.do(ctx, func() error { return change(n) })
	})
	if err != nil {
		return err
	}
	err = t.do(ctx, func() error {
		t.scheduler.observe(n)
		if written != nil {
			written()
		}
		return nil
	})
	if err == nil {
		t.note = *n
	}
	return err
}
