package actors

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
)

// ErrFatal marks a failure that a restart can't repair, such as a failed disk. After a panic with an error that wraps it, the actor is not restarted.
var ErrFatal = errors.New("fatal")

// Fatal wraps err in [ErrFatal].
func Fatal(err error) error { return fmt.Errorf("%w: %w", ErrFatal, err) }

// Supervision configures how often and how soon a failed child is restarted.
type Supervision struct {
	// MaxRestarts is how many restarts are allowed within Window. Default 10 within a minute.
	MaxRestarts int
	Window      time.Duration
	// BackoffMin is the delay of the first restart. It doubles with each failure within Window up to BackoffMax, and up to a tenth is added at random. Default 50 ms and 5 s.
	BackoffMin, BackoffMax time.Duration
	// GiveUp is called in the supervisor's turn when a child has no restart left or its failure is fatal. The default escalates the failure to the supervisor's own
	// supervisor and leaves the child suspended.
	GiveUp func(supervisor actor.Supervisor, child *actor.PID, reason any, message any)
}

// Supervise returns a one-for-one strategy: only the child that failed is restarted, after a backoff during which its mailbox keeps its messages. It uses the clock of
// [Env], unlike the strategies of protoactor. Each supervisor needs a strategy of its own.
func Supervise(cfg Supervision) actor.SupervisorStrategy {
	if cfg.MaxRestarts == 0 {
		cfg.MaxRestarts = 10
	}
	if cfg.Window == 0 {
		cfg.Window = time.Minute
	}
	if cfg.BackoffMin == 0 {
		cfg.BackoffMin = 50 * time.Millisecond
	}
	if cfg.BackoffMax == 0 {
		cfg.BackoffMax = 5 * time.Second
	}
	if cfg.GiveUp == nil {
		cfg.GiveUp = func(supervisor actor.Supervisor, _ *actor.PID, reason, message any) {
			supervisor.EscalateFailure(reason, message)
		}
	}
	return &restarter{cfg: cfg, failures: make(map[string][]time.Duration)}
}

type restarter struct {
	cfg      Supervision
	mu       sync.Mutex
	failures map[string][]time.Duration // by child: the boot times of its failures within the window
}

func (b *restarter) HandleFailure(as *actor.ActorSystem, supervisor actor.Supervisor, child *actor.PID, _ *actor.RestartStatistics, reason, message any) {
	s, ok := From(as)
	if !ok {
		Restart(as, child)
		return
	}
	count := b.countFailure(child.Id, s.env.Boot())
	fatal := isFatal(reason)
	s.Log().Warn("actor failed", zap.String("actor", child.Id), zap.String("message", fmt.Sprintf("%T", actor.UnwrapEnvelopeMessage(message))),
		zap.String("reason", fmt.Sprint(reason)), zap.Int("failures", count), zap.Duration("window", b.cfg.Window), zap.Bool("fatal", fatal))
	failures(s.Metrics()).Add(1)
	if fatal || count > b.cfg.MaxRestarts {
		b.forgetFailures(child.Id)
		b.cfg.GiveUp(supervisor, child, reason, message)
		return
	}
	s.env.After(b.delay(s.env, child.Id, count), child, &actor.Restart{})
}

// Restart restarts a local actor that has failed. Apps don't need it. It takes the place of Supervisor.RestartChildren,
// whose first argument is the child in some versions of protoactor-go, and the reason in others.
func Restart(as *actor.ActorSystem, child *actor.PID) {
	if process, runs := as.ProcessRegistry.GetLocal(child.GetId()); runs {
		process.SendSystemMessage(child, &actor.Restart{})
	}
}

// failures returns the counter of failures. [WithMetrics] makes it, because Prometheus misses the first increase of a counter that appears with it.
func failures(m Metrics) Counter {
	return m.Counter("rivven_actor_failures_total", "Failures of supervised actors.")
}

func (b *restarter) countFailure(child string, now time.Duration) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	for other, times := range b.failures {
		if now-times[len(times)-1] >= b.cfg.Window {
			delete(b.failures, other)
		}
	}
	kept := b.failures[child][:0]
	for _, at := range b.failures[child] {
		if now-at < b.cfg.Window {
			kept = append(kept, at)
		}
	}
	b.failures[child] = append(kept, now)
	return len(b.failures[child])
}

func (b *restarter) forgetFailures(child string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.failures, child)
}

func (b *restarter) delay(env Env, child string, failures int) time.Duration {
	d := backoff.Policy{Min: b.cfg.BackoffMin, Max: b.cfg.BackoffMax}.At(failures - 1)
	return d + time.Duration(env.Rand("supervision/"+child).Int64N(int64(d)/10+1))
}

func isFatal(reason any) bool {
	err, ok := reason.(error)
	return ok && errors.Is(err, ErrFatal)
}
