package page

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

var (
	replicaProps         func(topic.Replica) *actor.Props
	listStoredPartitions func(context.Context, topic.Host) ([]topic.Key, error)
)

func _(system *actor.ActorSystem) error {
	// insert: topics := ringactor.Topics(
}
