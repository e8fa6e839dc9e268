package page

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

func _(system *actor.ActorSystem, cfg node.Config, bill func(context.Context, []topiclog.Event) error) error {
	// insert: topics := topiclog.Topics(
	return err
}
