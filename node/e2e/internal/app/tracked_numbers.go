package main

import (
	"context"
	"fmt"
	"strconv"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/examples/broker/eventlog"
)

// These routes keep numbers in the first partition of a tracked topic, which is the request's key.
//
// This file is also built with release 40a49b5, so it uses only the API of that release.
func init() {
	// put-number appends the amount, and returns its offset.
	routes["put-number"] = func(ctx context.Context, n *node.Node, r request) (number, error) {
		keys, err := eventlog.Partitions(ctx, n, r.Key)
		if err != nil {
			return nil, err
		}
		offset, err := eventlog.Produce(ctx, n, keys[0], strconv.AppendInt(nil, r.Amount, 10))
		return wrapperspb.Int64(int64(offset)), err
	}
	// get-number takes the amount as an offset.
	routes["get-number"] = func(ctx context.Context, n *node.Node, r request) (number, error) {
		keys, err := eventlog.Partitions(ctx, n, r.Key)
		if err != nil {
			return nil, err
		}
		events, high, err := eventlog.Consume(ctx, n, keys[0], uint64(r.Amount))
		if err != nil {
			return nil, err
		}
		if len(events) == 0 {
			return nil, fmt.Errorf("the log ends at %d", high)
		}
		value, err := strconv.ParseInt(string(events[0]), 10, 64)
		return wrapperspb.Int64(value), err
	}
}
