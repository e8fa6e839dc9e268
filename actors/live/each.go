package live

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
)

// Each calls do for 0 to count-1, with up to limit calls at a time, and returns when they have. It begins no call
// after ctx has ended. In a simulation the calls run in tasks that the seed schedules, and they may wait with ctx.
// If a call panics, Each panics once the others have returned.
func Each(ctx context.Context, system *actors.System, count, limit int, do func(i int)) {
	var taken atomic.Int64
	work := func() {
		for i := taken.Add(1); i <= int64(count) && ctx.Err() == nil; i = taken.Add(1) {
			do(int(i - 1))
		}
	}
	workers := min(count, limit)
	if workers <= 1 {
		work()
		return
	}
	var failure atomic.Pointer[string]
	defer func() {
		if reason := failure.Load(); reason != nil {
			panic(*reason)
		}
	}()
	// start calls done when the last worker has returned.
	start := func(done func()) {
		var returned atomic.Int64
		for range workers {
			system.Go("each", 0, func(context.Context) {
				defer func() {
					if reason := recover(); reason != nil {
						failure.CompareAndSwap(nil, new(fmt.Sprintf("%v\n%s", reason, debug.Stack())))
					}
					if returned.Add(1) == int64(workers) {
						done()
					}
				}()
				work()
			})
		}
	}
	if sim := simulationOf(system.ActorSystem); sim != nil {
		// This fails only if the node's process has ended, and then each wait of a worker fails too.
		_, _ = sim.Ask(context.WithoutCancel(ctx), &allReturned{}, func(caller *actor.PID) {
			start(func() { system.Root.Send(caller, &allReturned{}) })
		})
		return
	}
	var all sync.WaitGroup
	all.Add(1)
	start(all.Done)
	all.Wait()
}

type allReturned struct{}

// IgnoreDeadLetterLogging keeps protoactor quiet about a simulated node that has crashed.
func (*allReturned) IgnoreDeadLetterLogging() {}
