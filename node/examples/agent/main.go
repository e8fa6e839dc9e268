// Command agent runs conversations with a language model. The model's words stream to a page, a user
// can stop it, a tool call waits for approval, and the whole cluster keeps to the provider's limits.
// docs/examples.md shows how to use it.
//
//	go run ./node/examples/agent dev --ephemeral
package main

import (
	"embed"
	"flag"
	"net/http"
	"net/http/httptest"
	"sync"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

//go:embed page
var page embed.FS

// routes lets everybody in, under any name. A real app takes the user from its login.
func routes(n *cli.Node) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/v1/kinds/", ringactor.Handler(n, sessions))
	mux.Handle("GET /page/", http.FileServerFS(page))
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Security-Policy", "default-src 'self'; img-src data:; frame-ancestors 'none'")
		http.ServeFileFS(w, r, page, "page/agent.html")
	})
	return mux
}

func main() {
	flags := flag.NewFlagSet("agent", flag.ExitOnError)
	url := flags.String("model", "", "URL of the model's server; without it, this process runs a fake one")
	m := overHTTP(sync.OnceValue(func() string {
		if *url == "" {
			return httptest.NewServer(http.HandlerFunc(serveFakeModel)).URL
		}
		return *url
	}))
	cli.MainWith(cli.App{Kinds: []ringactor.Kind{m.kind()}, Flags: flags, Listen: ":8080", Serve: cli.HTTP(routes)})
}
