package main

import (
	"context"
	"os"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
)

// With APP_KAFKA_GROUPS, the app has the groups of Kafka's clients, though not their server. A key names a group with one offset.
func init() {
	if os.Getenv("APP_KAFKA_GROUPS") == "" {
		return
	}
	kinds = append(kinds, kafkagroups.Kinds()...)
	routes["commit"] = func(ctx context.Context, n *node.Node, r request) (number, error) {
		offsets := &groupspb.TopicOffsets{Topic: "orders", TopicId: "1d", Offsets: []*groupspb.Offset{{Offset: r.Amount}}}
		return wrapperspb.Int64(r.Amount), kafkagroups.NewClient(n.System()).Commit(ctx, r.Key, &groupspb.Caller{Generation: -1}, offsets)
	}
	routes["committed"] = func(ctx context.Context, n *node.Node, r request) (number, error) {
		offset := wrapperspb.Int64(-1)
		err := kafkagroups.NewClient(n.System()).Offsets(ctx, r.Key, nil, func(t *groupspb.TopicOffsets) error {
			offset.Value = t.Offsets[0].Offset
			return nil
		})
		return offset, err
	}
}
