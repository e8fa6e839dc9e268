package page

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func _(system *actor.ActorSystem, cfg node.Config, handle func([]byte, error)) error {
	// insert: topics := topiclog.Topics(
	return err
}
