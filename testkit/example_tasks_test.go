package testkit_test

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// Each node runs a loop that draws tickets. No ticket is drawn twice, whatever fails.
func ExampleScenario_serve() {
	type number = wrapperspb.Int64Value
	tickets := ringactor.Durable("tickets", func(_ *ringactor.Turn, last *number, _ proto.Message) (proto.Message, error) {
		last.Value++
		return last, nil
	}, ringactor.Partitions(1))

	var drawn map[int64]bool
	err := testkit.Find(testkit.Scenario{
		Kinds: []ringactor.Kind{tickets},
		Chaos: testkit.Mixed,
		Setup: func(*testkit.World) { drawn = make(map[int64]bool) },
		Serve: func(ctx context.Context, n *node.Node) error {
			for testkit.Sleep(ctx, time.Second) == nil {
				ticket, err := ringactor.Request[*number](ctx, n, tickets, "queue", &number{})
				if err != nil {
					continue // faults make requests fail
				}
				if drawn[ticket.GetValue()] {
					return fmt.Errorf("ticket %d was drawn twice", ticket.GetValue())
				}
				drawn[ticket.GetValue()] = true
			}
			return nil
		},
	}, 1)
	fmt.Println(err, len(drawn) > 0)
	// Output: <nil> true
}
