package page

import (
	"context"
	"fmt"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

var feeds = ringactor.PerPartition("feed", 12, actor.PropsFromFunc(func(actor.Context) {}))

func poll(context.Context, uint32, uint64) error { return nil }

// insert: var pollers

func init() { validate(feeds, pollers) }

func _(ctx actor.Context) {
	// insert: ctx.Request(feeds.PID(
}

func _(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	// insert: case *actor.Started:
	}
}

func _(t *testing.T, boardProps func(*testkit.World) *actor.Props) {
	// insert: testkit.Run(
}

func _(n ringactor.Node) {
	// insert: err := ringactor.Resize(
	use(err)
}
