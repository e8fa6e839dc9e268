// Command checkout is an order process written as one function, over plain Go values. It has an approval,
// parallel shipments and compensation. docs/examples.md shows how to use it.
//
//	go run ./node/examples/checkout dev --ephemeral
package main

import (
	"context"
	"flag"
	"net/http"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func main() {
	flags := flag.NewFlagSet("checkout", flag.ExitOnError)
	url := flags.String("backend", "", "URL of the service that charges and ships; without it, a fake one is used")
	b := backend(func(ctx context.Context, path, id string, r Request) (string, error) {
		if *url == "" {
			return fake(ctx, path, id, r)
		}
		return post(ctx, *url+path, id, r)
	})
	cli.MainWith(cli.App{Kinds: b.kinds(), Flags: flags, Listen: ":8080", Serve: cli.HTTP(routes)})
}

// routes lets everybody in. A real shop puts its own check before the handler.
func routes(n *cli.Node) http.Handler { return ringactor.Handler(n, checkout.Kind, stocks.Kind) }
