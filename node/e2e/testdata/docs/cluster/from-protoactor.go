package page

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/e2e/testdata/docs/pb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func newRoom() actor.Actor { return nil }

// insert: var rooms

func init() { validate(rooms) }

func _(system *actor.ActorSystem, cfg node.Config) {
	// insert: node.Start(
	use(joined, err)
}
