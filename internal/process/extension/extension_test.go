package extension_test

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/process/extension"
)

var outer, inner = extension.NewSlot(), extension.NewSlot()

func TestEachSystemCreatesItsValueOnce(t *testing.T) {
	var created atomic.Int64
	valueOf := func(system *actor.ActorSystem) int64 {
		return *extension.Get(system, outer, func() *int64 {
			return extension.Get(system, inner, func() *int64 { return new(created.Add(1)) })
		})
	}
	for _, want := range []int64{1, 2} {
		system := actor.NewActorSystem()
		var callers sync.WaitGroup
		for range 8 {
			callers.Go(func() {
				if got := valueOf(system); got != want {
					t.Errorf("system %d has the value %d", want, got)
				}
			})
		}
		callers.Wait()
		system.Shutdown()
	}
}
