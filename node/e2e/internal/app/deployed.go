package main

import (
	"context"
	"os"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Released data contains these kinds and the first of these states. Never change them.
type (
	stock        struct{ Count int64 }
	renamedStock struct{ Amount int64 }
)

// APP_STOCK adds a resizable kind, and a durable kind whose state is a stock, or a renamedStock if it is "renamed".
//
// This file is also built with release eda293f3, so it uses only the API of that release.
func init() {
	switch os.Getenv("APP_STOCK") {
	case "":
		return
	case "renamed":
		addStocks(func(s *renamedStock) *int64 { return &s.Amount })
	default:
		addStocks(func(s *stock) *int64 { return &s.Count })
	}
	scanners := ringactor.PerPartition("scanner", 1, actor.PropsFromFunc(tellToken), ringactor.Resizable())
	kinds = append(kinds, scanners)
	routes["scanner"] = func(ctx context.Context, n *node.Node, r request) (number, error) {
		return askOrdinary(ctx, n, scanners, r.Key, "", true)
	}
}

func addStocks[State any](field func(*State) *int64) {
	stocks := ringactor.Define[State]("stock")
	add := ringactor.Handle(stocks, "Add", func(_ *ringactor.Turn, state *State, more int64) (int64, error) {
		*field(state) += more
		return *field(state), nil
	})
	kinds = append(kinds, stocks.Kind)
	routes["stock"] = func(ctx context.Context, n *node.Node, r request) (number, error) {
		sum, err := add.Request(ctx, n, r.Key, r.Amount, r.options()...)
		return wrapperspb.Int64(sum), err
	}
}
