package page

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func _(system *actor.ActorSystem) error {
	// insert: topics := topiclog.Topics(
}
