package main

import (
	"context"
	"os"
	"strconv"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// With APP_COMPACTED, the topic "compacted" is a log. Each number is written after a wrong one, and a read returns the
// first that it finds. So it is right only once the log has been cleaned.
func init() {
	if os.Getenv("APP_COMPACTED") == "" {
		return
	}
	kinds = append(kinds, topiclog.Topics("compacted", topiclog.Files("compacted")))
	routes["supersede"] = func(ctx context.Context, n *node.Node, r request) (number, error) {
		wrong := topiclog.Record{Key: []byte(r.Key), Data: []byte("-1")}
		right := topiclog.Record{Key: wrong.Key, Data: strconv.AppendInt(nil, r.Amount, 10)}
		_, err := topiclog.NewClient(n).AppendRecords(ctx, "compacted", 0, nil, wrong, right)
		return wrapperspb.Int64(r.Amount), err
	}
	routes["survivor"] = func(ctx context.Context, n *node.Node, r request) (number, error) {
		for event, err := range topiclog.NewClient(n).Read(ctx, "compacted", 0, topiclog.Cursor{}) {
			if err != nil {
				return nil, err
			}
			if string(event.Key) == r.Key {
				value, err := strconv.ParseInt(string(event.Data), 10, 64)
				return wrapperspb.Int64(value), err
			}
			if event.Behind == 0 {
				break
			}
		}
		return wrapperspb.Int64(0), nil
	}
}
