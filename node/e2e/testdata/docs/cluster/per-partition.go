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

type feed struct{ cents int64 }

func (*feed) connect(string, uint64) {}

var symbols []string

func poll(context.Context, uint32, uint64) error { return nil }

// insert: var feeds

// insert: var pollers

func init() { validate(feeds, pollers) }

func _(ctx actor.Context) {
	// insert: ctx.Request(feeds.PID(
}

func _(n ringactor.Node) {
	// insert: cents, err :=
	use(cents, err)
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
