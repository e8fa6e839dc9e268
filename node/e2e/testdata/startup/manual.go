package main

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func manual(ctx context.Context, system *actor.ActorSystem) (started *node.Node, _ error) {
	must(func() error {
		// insert: topics := topiclog.Topics(
		started = n
		// insert: n.WaitReady(
	}())
	return started, appendToLog(ctx, started)
}
