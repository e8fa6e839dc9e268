package page

import (
	"context"
	"log"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node/e2e/testdata/docs/pb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

type room struct {
	id     ringactor.Identity
	guests []string
}

var props = actor.PropsFromFunc(func(actor.Context) {})

var sweep func(ctx context.Context, token uint64) error

// insert: var rooms
// insert: var sweeper

func init() { validate(rooms, sweeper, planner) }

func _() {
	// insert: ringactor.Request[
	use(joined, err)
}

func _(ctx actor.Context, join *pb.Join) {
	// insert: ctx.Request(
}

func _(ctx actor.Context) {
	switch ctx.Message().(type) {
	default: // lets gofmt parse the frame without its cases
		// insert: case *actor.Started:
		use(err)
		// insert: case *ringactor.Subscribed:
		use(subject)
	}
}

func _() {
	// insert: ringactor.Publish(
	use(err)
}

func _(n ringactor.Node) {
	// insert: n.System().EventStream.Subscribe(
}
