package coordinator

import (
	"context"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
)

// NewRuntime returns the runtime of a node, which is simulated if the node is.
func NewRuntime(system *actors.System) coordapi.Runtime {
	if tasks, ok := system.Env().(taskScheduler); ok {
		return simulated{system, tasks}
	}
	return machine{env: system.Env()}
}

// machine has the node's clock, which also counts while the machine is suspended.
type machine struct {
	coordapi.RealTime
	env actors.Env
}

func (m machine) Now() time.Duration { return m.env.Boot() }

// taskScheduler is the Env of a simulation, as [actors.Go] uses it.
type taskScheduler interface {
	Go(name string, timeout time.Duration, work func(context.Context)) (cancel func())
}

type simulated struct {
	system *actors.System
	tasks  taskScheduler
}

func (s simulated) Now() time.Duration { return s.system.Env().Boot() }

func (s simulated) Sleep(ctx context.Context, d time.Duration) error {
	return live.Sleep(ctx, s.system.ActorSystem, max(d, 0))
}

func (s simulated) WithTimeout(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	s.Go(func() {
		_ = s.Sleep(ctx, d)
		cancel()
	})
	return ctx, cancel
}

func (s simulated) Go(work func()) { s.tasks.Go("lease", 0, func(context.Context) { work() }) }
