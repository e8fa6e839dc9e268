package run

import (
	"context"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// visits is the demo kind: each key is a page, and its state the number of visits.
var visits = ringactor.Durable("page", func(_ *ringactor.Turn, count *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
	count.Value++
	return count, nil
})

// visit visits the page home and returns how often it was visited, 0 if there is no answer in time.
func (c *cluster) visit(ctx context.Context) int64 {
	running := c.running()
	if len(running) == 0 {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, devRefresh)
	defer cancel()
	count, err := ringactor.Request[*wrapperspb.Int64Value](ctx, running[0], visits, "home", &wrapperspb.StringValue{})
	if err != nil {
		return 0
	}
	return count.GetValue()
}
