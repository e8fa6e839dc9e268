package node_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// BenchmarkLocalMessages has 64 callers on the node of their actors. Each waits for an answer after some sends.
func BenchmarkLocalMessages(b *testing.B) {
	const callers = 64
	kind := ringactor.Actors("meter", actor.PropsFromFunc(func(ctx actor.Context) {
		if m, ok := ctx.Message().(*wrapperspb.BoolValue); ok {
			ctx.Respond(m)
		}
	}))
	f := newFleet(b, 1)
	n := f.start(0, node.WithKinds(kind), node.WithLogger(zap.NewNop()))
	f.ready(n)
	for _, keys := range []int{12, 20_000} {
		for _, sends := range []int{0, 100} {
			b.Run(fmt.Sprintf("keys=%d/sends=%d", keys, sends), func(b *testing.B) {
				b.ReportAllocs()
				var all sync.WaitGroup
				for caller := range callers {
					all.Go(func() {
						for i := caller; i <= b.N/(sends+1); i += callers {
							key := fmt.Sprint(i % keys)
							pid := kind.PID(key)
							for range sends {
								n.System().Root.Send(pid, wrapperspb.Int64(1))
							}
							_, err := ringactor.Request[*wrapperspb.BoolValue](b.Context(), n, kind, key, wrapperspb.Bool(true))
							if err != nil {
								b.Error(err)
								return
							}
						}
					})
				}
				all.Wait()
			})
		}
	}
}
