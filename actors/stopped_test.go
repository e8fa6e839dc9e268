package actors_test

import (
	"runtime"
	"testing"
	"testing/synctest"
	"weak"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
)

// The children that read ahead or write a checkpoint each have a version of a partition's state.
func TestParentKeepsNoMemoryOfStoppedChildren(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type state [1 << 10]byte
		var states []weak.Pointer[state]
		system := actor.NewActorSystem()
		parent := system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(*actor.Started); !ok {
				return
			}
			for range 10 {
				own := new(state)
				states = append(states, weak.Make(own))
				ctx.Stop(ctx.Spawn(actor.PropsFromFunc(func(actor.Context) { own[0]++ })))
			}
		}, actors.Gated()))
		defer system.Root.Stop(parent)
		synctest.Wait()
		runtime.GC()
		freed := 0
		for _, s := range states {
			if s.Value() == nil {
				freed++
			}
		}
		if freed != 10 {
			t.Errorf("the memory of %d of 10 stopped children is free", freed)
		}
	})
}
