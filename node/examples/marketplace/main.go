// Command marketplace lets users sign up with a unique e-mail address, sell to each other in transactions, and page
// through their orders with an index. docs/examples.md shows how to use it.
//
//	go run ./node/examples/marketplace dev --ephemeral
package main

import (
	"encoding/json"
	"errors"
	"net/http"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func main() {
	cli.MainWith(cli.App{Kinds: kinds, Listen: ":8080", Serve: cli.HTTP(func(n *cli.Node) http.Handler { return routes(n) })})
}

// routes lets everybody in. A real marketplace puts its own check before them.
func routes(n ringactor.Node) http.Handler {
	// Clients may read several users at one moment. Only the marketplace itself moves money.
	onlyReads := func(_ *http.Request, _, _, message string) bool { return message == "Get" }
	mux := http.NewServeMux()
	mux.Handle("/v1/", ringactor.HandlerWithTransactions(n, onlyReads, kinds...))
	mux.Handle("PUT /orders/{id}", asJSON(n, buy))
	mux.Handle("GET /users/{key}/orders", asJSON(n, ordersOf))
	return mux
}

// asJSON serves what a function returns, or its error.
func asJSON[T any](n ringactor.Node, handle func(ringactor.Node, *http.Request) (T, error)) http.Handler {
	return http.MaxBytesHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, err := handle(n, r)
		w.Header().Set("Content-Type", "application/json")
		if err == nil {
			_ = json.NewEncoder(w).Encode(answer)
			return
		}
		w.WriteHeader(statusOf(err))
		_ = json.NewEncoder(w).Encode(map[string]string{"message": err.Error(), "reason": ringactor.RefusalReason(err)})
	}), 4<<10)
}

func statusOf(err error) int {
	switch {
	case errors.Is(err, ringactor.ErrRefused), errors.Is(err, ringactor.ErrRejected), errors.Is(err, ringactor.ErrRequestIDReused):
		return http.StatusConflict
	case errors.Is(err, ringactor.ErrInvalid), errors.Is(err, ringactor.ErrTooLarge):
		return http.StatusBadRequest
	}
	return http.StatusServiceUnavailable // both routes are safe to repeat
}
