// Command orders is an order service. An order reserves its items, and is charged at a payment
// service outside the cluster. If it fails, is late or is cancelled, it gives back both.
// docs/examples.md shows how to use it.
//
//	go run ./node/examples/orders dev --ephemeral
package main

import (
	"flag"
	"net/http"
	"net/http/httptest"
	"sync"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func main() {
	flags := flag.NewFlagSet("orders", flag.ExitOnError)
	url := flags.String("payments", "", "URL of the payment service; without it, this process runs a fake one")
	p := &payments{client: http.DefaultClient, url: sync.OnceValue(func() string {
		if *url == "" {
			return httptest.NewServer(newFakePayments()).URL
		}
		return *url
	})}
	cli.MainWith(cli.App{Kinds: p.kinds(), Flags: flags, Listen: ":8080", Serve: cli.HTTP(routes)})
}

// routes lets everybody in. A real shop puts its own check before the handler.
func routes(n *cli.Node) http.Handler { return ringactor.Handler(n, orders, stock) }
