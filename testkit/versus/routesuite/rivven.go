package routesuite

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit/versus/localnodes"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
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
	}, append(options, ringactor.Expose[*wrapperspb.Int64Value, *wrapperspb.Int64Value]())...)
}

type plainNumber struct{ Value int64 }

var (
	plainNumbers = ringactor.Define[plainNumber]("number")
	addPlain     = ringactor.Handle(plainNumbers, "Add", func(_ *ringactor.Turn, number *plainNumber, amount plainNumber) (plainNumber, error) {
		number.Value += amount.Value
		return *number, nil
	})
)

// startNode starts a node that serves keys, or the client's.
func startNode(ctx context.Context, j job) (ask, error) {
	kind := numbers()
	switch {
	case j.System == onePartition:
		kind = numbers(ringactor.Partitions(1))
	case j.System == sixteen:
		kind = numbers(ringactor.Partitions(16))
	case j.Case == request1, j.Case == request64:
		kind = ordinaryNumbers()
	case j.Case == singleton:
		kind = announcer(j)
	case j.Case == steps3:
		kind = workflowKind()
	case j.System == plainValues:
		kind = plainNumbers.Kind
	}
	n, err := joinNode(ctx, j, kind)
	if err != nil {
		return nil, err
	}
	if j.isHTTP() {
		j.serve(&http.Server{Handler: ringactor.Handler(n, kind)})
	}
	if j.System == plainValues {
		return func(ctx context.Context, key string, _ proto.Message) (int64, error) {
			answer, err := addPlain.Request(ctx, n, key, plainNumber{1})
			return answer.Value, err
		}, nil
	}
	return func(ctx context.Context, key string, request proto.Message) (int64, error) {
		answer, err := ringactor.Request[*wrapperspb.Int64Value](ctx, n, kind, key, request)
		return answer.GetValue(), err
	}, nil
}

// joinNode starts a node, which runs the kind unless it is the client's, and waits for the kind.
func joinNode(ctx context.Context, j job, kind ringactor.Kind) (*node.Node, error) {
	options := []node.Option{node.WithLogger(zap.NewNop())}
	if !j.isClient() {
		options = append(options, node.WithKinds(kind))
	}
	n, err := node.Start(ctx, localnodes.NewSystem(), j.Node, options...)
	if err != nil {
		return nil, err
	}
	if err := n.WaitReady(ctx); err != nil {
		return nil, err
	}
	return n, awaitKind(ctx, j, n, kind.Name)
}

// awaitKind waits until a kind has its replicas and, where the case measures the speed of durable
// actors, until its leaders are balanced. That takes ten seconds if one has to move.
func awaitKind(ctx context.Context, j job, n *node.Node, name string) error {
	if j.isClient() {
		return runner.Until(ctx, func() error {
			_, err := localnodes.SettledKind(ctx, n, name)
			return err
		})
	}
	if j.isHTTP() || j.Case == durable1 || j.Case == durable64 || j.Case == transfer64 || j.Case == steps3 {
		return awaitLeaders(ctx, func() ([]string, error) { return leadersOf(ctx, n, name) })
	}
	return nil
}

// leadersOf returns the leader of each partition, as a server sees it.
func leadersOf(ctx context.Context, n *node.Node, name string) ([]string, error) {
	view, err := localnodes.SettledKind(ctx, n, name)
	if err != nil {
		return nil, err
	}
	var leaders []string
	for _, p := range view.GetPartitions() {
		group := n.System().NewLocalPID(actors.RaftName(view.GetKind().Group(p).Name()))
		status, err := consensus.Reply[*consensus.Status](live.Ask(ctx, n.System(), group, &consensus.GetStatus{}))
		if err != nil {
			return nil, err
		}
		if status.GetLeader() == nil {
			return nil, fmt.Errorf("partition %d has no leader", p.GetPartition())
		}
		leaders = append(leaders, status.GetLeader().GetAddress())
	}
	return leaders, nil
}
