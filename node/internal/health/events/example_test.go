package events_test

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/health/events"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// Record events, and read them from a position on.
func Example() {
	system := world.New(world.Config{Seed: 1}).NewHost("n1:1").Boot()
	history := events.NewHistory(system.Env(), system.Metrics())
	history.Record(client.Event{Type: client.EventNodeUnready, Message: "this node waits for node 2"})
	history.Record(client.Event{Type: client.EventNodeReady, Message: "this node is ready"})

	position := history.Events.Read(0, 1).Last
	for _, e := range history.Events.Read(position, 100).Values {
		fmt.Println(e.Type, "-", e.Message)
	}
	// Output: node_ready - this node is ready
}
