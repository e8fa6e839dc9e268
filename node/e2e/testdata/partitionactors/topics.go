package main

import (
	"context"
	"fmt"
	"os"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// APP_TOPIC names a topic that has partition actors.
//
// This file is added to internal/app of the releases 0.5 to 0.12. It stands for their programs, so never change it.
func init() {
	if topic := os.Getenv("APP_TOPIC"); topic != "" {
		kinds = append(kinds, ringactor.Kind{Name: topic, Sort: ringactor.Partition, Partitions: 3, Props: tellEpoch})
		routes["epoch"] = askEpoch
	}
}

func tellEpoch(id ringactor.Identity) *actor.Props {
	return actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*emptypb.Empty); ok {
			ctx.Respond(wrapperspb.Int64(int64(id.Epoch)))
		}
	})
}

// askEpoch returns the epoch of the partition actor whose id is the key, or 0 if this node doesn't run it.
func askEpoch(_ context.Context, n *node.Node, r request) (number, error) {
	system := n.System()
	if _, runs := system.ProcessRegistry.GetLocal(r.Key); !runs {
		return wrapperspb.Int64(0), nil
	}
	answer, err := system.Root.RequestFuture(system.NewLocalPID(r.Key), &emptypb.Empty{}, attemptTimeout).Result()
	epoch, ok := answer.(number)
	if err == nil && !ok {
		return nil, fmt.Errorf("the actor answers %v", answer)
	}
	return epoch, err
}
