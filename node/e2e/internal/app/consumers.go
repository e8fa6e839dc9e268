package main

import (
	"context"
	"os"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

// With APP_CONSUMER, the topic "consumed" is a log whose events name counters. A counter is set only after the cursor has
// passed its event, so the consumer spoils it if the cursor is ever lost. Topics whose names begin like
// that are logs in the same folder.
func init() {
	if os.Getenv("APP_CONSUMER") == "" {
		return
	}
	kinds = append(kinds, topiclog.Topics("consumed*", topiclog.Files("consumed")), consumer.New("doubler", "consumed", doubleCounters))
	routes["double"] = func(ctx context.Context, n *node.Node, r request) (number, error) {
		at, err := topiclog.NewClient(n).Append(ctx, "consumed", 0, []byte(r.Key))
		return wrapperspb.Int64(int64(at.Offset)), err
	}
}

func doubleCounters(ctx context.Context, n ringactor.Node, page topiclog.Page) error {
	for _, event := range page.Events {
		value, err := ringactor.Request[number](ctx, n, counters, string(event.Data), wrapperspb.Int64(0))
		if err == nil {
			_, err = ringactor.Request[number](ctx, n, counters, string(event.Data), value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
