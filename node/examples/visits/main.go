package main

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

var pages = ringactor.Durable("page", func(_ *ringactor.Turn, visits *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
	visits.Value++
	return visits, nil // the answer leaves once a majority has the new state on disk
})

func main() {
	cli.MainWith(cli.App{Kinds: []ringactor.Kind{pages}, Serve: func(ctx context.Context, n *cli.Node) error {
		visits, err := ringactor.Request[*wrapperspb.Int64Value](ctx, n, pages, "home", wrapperspb.String("visit"))
		fmt.Println("visit", visits.GetValue(), err)
		return nil // the node keeps running
	}})
}
