package main

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// members is how many keys each group of a broadcast has.
const members = 1000

// news passes a number n on to n groups, and each group tells its members. They count what they get.
var news = ringactor.Durable("news", func(t *ringactor.Turn, got *wrapperspb.UInt64Value, message proto.Message) (proto.Message, error) {
	switch m := message.(type) {
	case *wrapperspb.Int64Value:
		for group := range m.GetValue() {
			t.Send("news", fmt.Sprint("group-", group), wrapperspb.Bool(true))
		}
	case *wrapperspb.BoolValue:
		for member := range members {
			t.Send("news", fmt.Sprint(t.Key(), "/", member), &emptypb.Empty{})
		}
	default:
		got.Value++
	}
	return nil, nil
}, ringactor.Partitions(1))

func broadcast(ctx context.Context, n *node.Node, j job, _ int) error {
	_, err := ringactor.Request[proto.Message](ctx, n, news, "sender", wrapperspb.Int64(int64(j.Keys/members)))
	return err
}

// checkBroadcast returns an error unless each key has got each broadcast once.
func checkBroadcast(ctx context.Context, n *node.Node, j job, _ int) error {
	keys := 0
	for state, err := range ringactor.Scan[*wrapperspb.UInt64Value](ctx, n, news) {
		if err != nil || state.State.GetValue() != uint64(j.Broadcasts) {
			return errors.Join(err, fmt.Errorf("key %q has got %d messages", state.Key, state.State.GetValue()))
		}
		keys++
	}
	if keys != j.Keys {
		return fmt.Errorf("%d of %d keys have got the message", keys, j.Keys)
	}
	return nil
}
