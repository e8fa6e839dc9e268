package page

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/raftnode"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

func _(system *actor.ActorSystem, cfg node.Config, bill func(context.Context, []topiclog.Event) error) error {
	// insert: topics := topiclog.Topics(
	return err
}

func _(system *actor.ActorSystem, peers []string, newCounter func() consensus.Machine) error {
	tls := certs.FromFiles("ca.pem", "node.pem", "node.key")
	// insert: raftnode.Start(
	use(sum, members)
	return err
}

func _(ctx actor.Context, newFeed actor.Producer, order *wrapperspb.StringValue) {
	// insert: feeds := ringactor.PerPartition(
	// insert: ctx.Send(feeds.PID(
}
