// Command appender is a node with logs, whose routes ensure a topic, and append one event of a given size within a given time.
package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func main() {
	cli.MainWith(cli.App{Kinds: []ringactor.Kind{topiclog.Topics("*", topiclog.Files("events"))}, Listen: ":9180", Serve: cli.HTTP(routes)})
}

func routes(n *cli.Node) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", appendRoute(n))
	mux.HandleFunc("POST /topics/{name}", func(w http.ResponseWriter, r *http.Request) {
		if err := n.Topics().Ensure(r.Context(), r.PathValue("name"), topic.Config{Partitions: 1}); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	return mux
}

// appendRoute takes the body "TOPIC PARTITION BYTES NANOSECONDS".
func appendRoute(n *cli.Node) http.Handler {
	logs := topiclog.NewClient(n.Node)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var (
			topic       string
			index, size uint32
			timeout     time.Duration
		)
		if _, err := fmt.Fscan(r.Body, &topic, &index, &size, &timeout); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		switch _, err := logs.Append(ctx, topic, index, make([]byte, size)); {
		case errors.Is(err, partition.ErrBusy):
			http.Error(w, err.Error(), http.StatusTooManyRequests)
		case err != nil:
			http.Error(w, err.Error(), http.StatusGatewayTimeout)
		}
	})
}
