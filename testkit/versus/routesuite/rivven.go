package routesuite

import (
	"context"
	"math/rand/v2"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func numbers(options ...ringactor.KindOption) ringactor.Kind {
	return ringactor.Durable("number", func(t *ringactor.Turn, number *wrapperspb.Int64Value, request proto.Message) (proto.Message, error) {
		if m, ok := request.(*wrapperspb.BoolValue); ok {
			if !m.GetValue() {
				return number, nil
			}
			t.Send("number", receiver(rand.IntN(transferKeys)), add) //nolint:gosec // only spreads the load
		}
		return handle(number, request), nil
	}, options...)
}

// startNode starts a node that serves keys, or the client's.
func startNode(ctx context.Context, j job) (ask, error) {
	kind := numbers()
	switch {
	case j.System == onePartition:
		kind = numbers(ringactor.Partitions(1))
	case j.Case == request1, j.Case == request64:
		kind = ordinaryNumbers()
	case j.Case == singleton:
		kind = announcer(j)
	}
	options := []node.Option{node.WithLogger(zap.NewNop())}
	if !j.isClient() {
		options = append(options, node.WithKinds(kind))
	}
	n, err := node.Start(ctx, newSystem(), j.Node, options...)
	if err != nil {
		return nil, err
	}
	if err := n.WaitReady(ctx); err != nil {
		return nil, err
	}
	for j.isClient() && !hasReplicas(ctx, n, kind.Name) {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		time.Sleep(probeInterval)
	}
	return func(ctx context.Context, key string, request proto.Message) (int64, error) {
		answer, err := ringactor.Request[*wrapperspb.Int64Value](ctx, n, kind, key, request)
		return answer.GetValue(), err
	}, nil
}

// hasReplicas reports whether all partitions have their replicas: a kill could otherwise take the majority.
func hasReplicas(ctx context.Context, n *node.Node, name string) bool {
	view, err := consensus.Reply[*metadata.KindView](live.Ask(ctx, n.System(), n.Group(), consensus.NewStaleQuery(&metadata.GetKind{Name: name})))
	if err != nil || len(view.GetPartitions()) == 0 {
		return false
	}
	for _, p := range view.GetPartitions() {
		if len(p.GetReplicas()) < servers || p.GetSettledVersion() != p.GetVersion() {
			return false
		}
	}
	return true
}
