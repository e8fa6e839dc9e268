package main

import (
	"context"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

var pages = ringactor.Define[int]("visits")

var visit = ringactor.Handle(pages, "Visit", func(_ *ringactor.Turn, visits *int, more int) (int, error) {
	*visits += more
	return *visits, nil // the answer leaves once a majority has the new state on disk
})

func main() {
	cli.MainWith(cli.App{Kinds: []ringactor.Kind{pages.Kind}, Serve: func(ctx context.Context, n *cli.Node) error {
		ctx, cancel := context.WithTimeout(ctx, time.Minute) // the other nodes may start later
		defer cancel()
		visits, err := visit.Request(ctx, n, "home", 1)
		fmt.Println("visit", visits, err)
		return nil // the node keeps running
	}})
}
