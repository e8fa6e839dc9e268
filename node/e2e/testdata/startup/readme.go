package main

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

func bill(context.Context, []topiclog.Event) error { return nil }

// readme checks the errors that the page leaves to its reader.
func readme(ctx context.Context, system *actor.ActorSystem) (*node.Node, error) {
	cfg, err := config.Load("node.yaml")
	must(err)
	// insert: topics := topiclog.Topics(
	must(err)
	// insert: n.Topics().
	must(err)
	// insert: producer :=
	must(err)
	// insert: producer.Flush(
	return n, err
}
