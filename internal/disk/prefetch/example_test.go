package prefetch_test

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/disk/prefetch"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// A read that fails ends like any other.
func Example() {
	w := world.New(world.Config{Seed: 1})
	pool := prefetch.Pool{Width: 1}
	w.NewHost("n1:1").Boot().Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case *actor.Started:
			pool.Add(ctx, func() { panic(&stored.Fault{Err: stored.ErrRetired}) }, func() { fmt.Println("a has ended") })
			pool.Add(ctx, func() { fmt.Println("b is read") }, func() { fmt.Println("b has ended") })
		case *prefetch.Done:
			pool.Finish(ctx, m)
		}
	}))
	w.Settle()
	// Output:
	// a has ended
	// b is read
	// b has ended
}
