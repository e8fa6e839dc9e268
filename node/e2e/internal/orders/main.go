// Orders is the app of the tests for backups of logs. It takes orders in durable actors, publishes them to a log, and
// counts them in a consumer.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/node/cli"
	_ "github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

const partitions = 4

// tally counts the orders of one partition. Last is the cursor after the last event that it has counted.
type tally struct {
	Last   topiclog.Cursor
	Orders map[string]int
}

type sale struct {
	After topiclog.Cursor
	Order string
}

var (
	orders  = ringactor.Define[bool]("order")
	tallies = ringactor.Define[tally]("tally")
	publish = ringactor.DefineActivity[string, struct{}]("Publish")
)

var place = ringactor.Handle(orders, "Place", func(t *ringactor.Turn, placed *bool, _ struct{}) (struct{}, error) {
	if !*placed {
		*placed = true
		publish.Run(t, t.Key())
	}
	return struct{}{}, nil
})

var count = ringactor.Handle(tallies, "Count", func(_ *ringactor.Turn, t *tally, sales []sale) (struct{}, error) {
	if t.Orders == nil {
		t.Orders = map[string]int{}
	}
	for _, s := range sales {
		if s.After.Compare(t.Last) > 0 {
			t.Last = s.After
			t.Orders[s.Order]++
		}
	}
	return struct{}{}, nil
})

func appendOrder(ctx context.Context, id, order string) (struct{}, error) {
	logs, writer := topiclog.NewClient(ringactor.NodeOf(ctx)), xxhash.Sum64String(id)
	_, err := logs.AppendStamped(ctx, "orders", uint32(writer%partitions), topiclog.Stamp{Writer: writer}, []byte(order))
	return struct{}{}, err
}

func countPage(ctx context.Context, n ringactor.Node, page topiclog.Page) error {
	var sales []sale
	for _, event := range page.Events {
		sales = append(sales, sale{event.Next, string(event.Data)})
	}
	_, err := count.Request(ctx, n, fmt.Sprint(page.Partition), sales)
	return err
}

// report says how often each order was counted.
func report(ctx context.Context, n *cli.Node) (map[string]int, error) {
	counts := map[string]int{}
	for found, err := range orders.Scan(ctx, n) {
		if err != nil {
			return nil, err
		}
		counts[found.Key] = 0
	}
	for found, err := range tallies.Scan(ctx, n) {
		if err != nil {
			return nil, err
		}
		for order, times := range found.State.Orders {
			counts[order] += times
		}
	}
	return counts, nil
}

func routes(n *cli.Node) http.Handler {
	mux := http.NewServeMux()
	answer := func(w http.ResponseWriter, counts map[string]int, err error) {
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		_ = json.NewEncoder(w).Encode(counts) // the test asks again
	}
	mux.HandleFunc("POST /orders/{key}", func(w http.ResponseWriter, r *http.Request) {
		_, err := place.Request(r.Context(), n, r.PathValue("key"), struct{}{})
		answer(w, nil, err)
	})
	mux.HandleFunc("GET /counts", func(w http.ResponseWriter, r *http.Request) {
		counts, err := report(r.Context(), n)
		answer(w, counts, err)
	})
	return mux
}

func main() {
	ringactor.OnResult(orders, publish, func(*ringactor.Turn, *bool, struct{}, *ringactor.Failure) error { return nil })
	cli.MainWith(cli.App{Listen: "127.0.0.1:8080", Serve: cli.HTTP(routes), Kinds: []ringactor.Kind{
		topiclog.Topics("*", topiclog.Files("ledger")), orders.With(publish.Implement(appendOrder)), tallies.Kind, consumer.New("counter", "orders", countPage),
	}})
}
