package main

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// manual starts a node for the code of the page about logs.
func manual(ctx context.Context, system *actor.ActorSystem) (*node.Node, error) {
	cfg, err := config.Load("node.yaml")
	must(err)
	n, err := node.Start(ctx, system, cfg, node.WithKinds(topiclog.Topics("*", topiclog.Files("events"))))
	must(err)
	must(n.WaitReady(ctx))
	return n, appendToLog(ctx, n)
}
