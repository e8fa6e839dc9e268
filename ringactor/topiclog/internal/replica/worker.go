package replica

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// maxStall is how long a replica waits for its storage before it fails, so that another one takes over.
const maxStall = 15 * time.Second

var errPanicked = errors.New("the storage has panicked")

// job is some calls of the storage. It is also the message that tells the actor of its end.
type job struct {
	// pool is nil for opening and dropping, which the host limits, and which may take long.
	pool *pool
	work func(context.Context, storage.Log) error
	// then runs in the actor if work has succeeded, and damaged if the only good copy is damaged. Both may be nil.
	then, damaged func(actor.Context)

	owner      *actor.PID
	slot       slotState // guarded by the pool
	err        error
	start, end topic.Position
}

// IgnoreDeadLetterLogging keeps the end of a job whose actor has stopped out of protoactor's log.
func (*job) IgnoreDeadLetterLogging() {}

// worker runs a replica's jobs outside of the actor, one at a time. Each job leaves the log synced.
type worker struct {
	node *node
	key  topic.Key
	// start and end are the log's bounds after the last job.
	start, end topic.Position
	job        *job
	since      time.Duration
	cancel     func() // nil while the job waits for a slot

	// Only jobs use these two.
	log     storage.Log
	claimed bool

	mu               sync.Mutex
	running, stopped bool
}

func (w *worker) busy() bool { return w.job != nil }

func (w *worker) begin(ctx actor.Context, j *job) {
	w.job, w.since, j.owner = j, actors.EnvOf(ctx).Boot(), ctx.Self()
	if j.pool == nil || j.pool.acquire(j) {
		w.launch(ctx)
	}
}

func (w *worker) onSlot(ctx actor.Context, m *slotFree) {
	if m.job == w.job {
		w.launch(ctx)
	}
}

func (w *worker) launch(ctx actor.Context) {
	j, system := w.job, actors.Of(ctx)
	w.mu.Lock()
	w.running = true
	w.mu.Unlock()
	w.since = system.Env().Boot()
	w.cancel = actors.Go(ctx, 0, func(ctx context.Context) {
		defer w.finish(system, j)
		j.err = errPanicked
		err := j.work(ctx, w.log)
		if err == nil && w.log != nil {
			j.start, j.end = w.log.Bounds()
		}
		j.err = err
	})
}

func (w *worker) finish(system *actors.System, j *job) {
	j.pool.release(system, j)
	w.mu.Lock()
	stopped := w.stopped
	w.running = false
	w.mu.Unlock()
	if stopped {
		w.close()
	} else {
		system.Root.Send(j.owner, j)
	}
}

// onEnd reports whether a job is this worker's, and not that of an earlier actor with the same name.
func (w *worker) onEnd(j *job) bool {
	if j != w.job {
		return false
	}
	w.cancel()
	if w.job, w.cancel = nil, nil; j.err == nil {
		w.start, w.end = j.start, j.end
	}
	return true
}

// stallsAt returns when the job will have taken too long. Waiting for a slot counts only while no other job ends.
func (w *worker) stallsAt() time.Duration {
	switch {
	case w.job == nil || w.job.pool == nil:
		return never
	case w.cancel == nil:
		return max(w.since, w.job.pool.lastRelease()) + maxStall
	}
	return w.since + maxStall
}

// abandon makes sure that the job of a role that has ended does nothing more than it has begun.
func (w *worker) abandon(ctx actor.Context) {
	switch j := w.job; {
	case j == nil || j.pool == nil:
	case w.cancel == nil:
		j.pool.release(actors.Of(ctx), j)
		w.job = nil
	default:
		j.then, j.damaged = nil, nil
	}
}

// stop closes the log, as soon as no job uses it.
func (w *worker) stop(ctx actor.Context) {
	w.abandon(ctx)
	w.mu.Lock()
	running, stopped := w.running, w.stopped
	w.stopped = true
	w.mu.Unlock()
	switch {
	case stopped:
	case running:
		w.cancel()
	case w.claimed:
		actors.Go(ctx, 0, func(context.Context) { w.close() })
	}
}

// claim waits until no other job uses the partition's storage. An actor can stop in the middle of a write, which
// can't be interrupted, and its successor must not open the log before that write has ended.
func (w *worker) claim(ctx context.Context) error {
	for !w.claimed {
		if w.claimed = !w.node.mark(w.node.inUse, w.key, true); !w.claimed {
			if err := live.Sleep(ctx, nil, 20*time.Millisecond); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// closeLog ignores an error, because all that matters is synced.
func (w *worker) closeLog() {
	if log := w.log; log != nil {
		w.log = nil
		_ = log.Close()
	}
}

func (w *worker) close() {
	if w.claimed {
		defer w.node.mark(w.node.inUse, w.key, false)
		w.closeLog()
	}
}
