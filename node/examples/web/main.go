// Command web counts the visits of pages for HTTP clients. Every node answers for every page:
//
//	go run ./node/examples/web dev
//	curl -X POST 127.0.0.1:8080/visits/home
//	curl -X POST 127.0.0.1:8081/visits/home
package main

import (
	"fmt"
	"net/http"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

var pages = ringactor.Durable("page", func(_ *ringactor.Turn, visits *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
	visits.Value++
	return visits, nil
})

func routes(n *cli.Node) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /visits/{page}", func(w http.ResponseWriter, r *http.Request) {
		visits, err := ringactor.Request[*wrapperspb.Int64Value](r.Context(), n, pages, r.PathValue("page"), wrapperspb.String("visit"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		_, _ = fmt.Fprintln(w, visits.GetValue())
	})
	return mux
}

func main() {
	cli.MainWith(cli.App{Kinds: []ringactor.Kind{pages}, Listen: ":8080", Serve: cli.HTTP(routes)})
}
