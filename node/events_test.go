//go:build long

package node_test

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// awaitJoined waits until a node has the event that another one is a member.
func awaitJoined(ctx context.Context, t *testing.T, n *node.Node, other uint64) {
	t.Helper()
	c, err := client.New(client.Config{Addresses: []string{n.AdminAddress()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for e, err := range c.Events(ctx, client.EventOptions{Tail: 100}) {
		if err == nil && e.Type == client.EventMemberJoined && e.Node == other {
			return
		}
	}
	t.Fatalf("node %d has not joined", other)
}

// A client sees a node die and a new leader, and every change of a key, while the nodes that it is connected to stop one after the other.
func TestEventsAndChangesOfARunningCluster(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	for i := range 3 {
		f.start(i)
	}
	f.ready(f.nodes...)
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	watching, err := client.New(client.Config{Addresses: []string{f.nodes[1].AdminAddress(), f.nodes[0].AdminAddress()}})
	if err != nil {
		t.Fatal(err)
	}
	defer watching.Close()
	awaitJoined(ctx, t, f.nodes[0], 2) // a node doesn't report that one has left which it never knew
	until(t, "a write", 10*time.Second, func() error { return put(f.nodes[0], "counter", "0") })

	changes := make(chan client.ConfigEvent, 100)
	go func() {
		for c, err := range watching.WatchConfig(ctx, client.WatchOptions{Key: "counter"}) {
			if err != nil {
				t.Error(err)
			}
			changes <- c
		}
	}()
	for c := range changes {
		if c.Type == client.ConfigCurrent {
			break
		}
	}
	stopped := make(chan error, 1)
	for i := 1; i <= 20; i++ {
		if i == 10 {
			go func() { stopped <- f.nodes[1].Shutdown(ctx) }()
		}
		until(t, "a write", 10*time.Second, func() error { return put(f.nodes[0], "counter", fmt.Sprint(i)) })
	}
	if err := await.Value(t, stopped); err != nil {
		t.Error(err)
	}
	for next := 1; next <= 20; {
		c := await.Value(t, changes)
		value, err := strconv.Atoi(string(c.Value))
		if err == nil && c.Type == client.ConfigPut && value == next-1 {
			continue // a repeated write, or the first one, which node 2 applied after the watch had begun
		}
		if err != nil || c.Type != client.ConfigPut || value != next {
			t.Fatalf("%+v, want the value %d", c, next)
		}
		next++
	}

	seen := map[client.EventType]bool{}
	for e, err := range watching.Events(ctx, client.EventOptions{Tail: 100}) {
		if err != nil {
			t.Fatal(err)
		}
		t.Log(e.Message)
		seen[e.Type] = true
		if seen[client.EventMemberJoined] && seen[client.EventMemberLeft] && seen[client.EventLeaderElected] && seen[client.EventNodeReady] && seen[client.EventConfigChanged] {
			return
		}
	}
	t.Errorf("only %v", seen)
}
