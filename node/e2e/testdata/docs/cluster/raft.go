package page

import (
	"context"
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/raftnode"
)

func _(ctx context.Context, n *raftnode.Node, claim proto.Message) {
	// insert: var errTaken =
}

func _(ctx actor.Context) {
	use(&consensus.Subscribe{LeaderOnly: true})
	// insert: switch m := ctx.Message()
}
