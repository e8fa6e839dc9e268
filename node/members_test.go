//go:build long

package node_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// A node with leaderships and replicas of a topic and a kind is drained, stopped and removed. Requests succeed all the time.
func TestDrainAndRemoveAMember(t *testing.T) {
	t.Parallel()
	await.Long(t)
	counters := ringactor.Durable("counter", func(_ *ringactor.Turn, n *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
		n.Value++
		return n, nil
	}, ringactor.Partitions(4))
	f := newFleet(t, 4)
	for i := range 4 {
		f.start(i, node.WithKinds(counters))
	}
	f.ready(f.nodes...)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	server := f.nodes[0].AdminAddress()
	c, err := client.New(client.Config{Addresses: []string{server}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	count := func(want int64) {
		t.Helper()
		for key := range 8 {
			n, err := ringactor.Request[*wrapperspb.Int64Value](ctx, f.nodes[0], counters, fmt.Sprint(key), wrapperspb.String("count"))
			if err != nil || n.GetValue() != want {
				t.Fatalf("key %d: %v, %v, want %d", key, n, err, want)
			}
		}
	}
	until(t, "the topic is created", time.Minute, func() error { // the metadata may be changing their leader
		_, err := c.CreateTopic(ctx, client.CreateTopic{Name: "orders", Partitions: 8})
		return err
	})
	count(1)
	const drained = 3
	if _, err := c.Group("meta").TransferLeadership(ctx, drained); err != nil {
		t.Fatal(err)
	}
	if out, exit := command("members", "remove", "3", "--server", server); exit != cli.ExitConflict || !strings.Contains(out, "drain it with") {
		t.Errorf("a running node was removed: exit code %d, %s", exit, out)
	}

	out, exit := command("members", "drain", "3", "--server", server)
	progress, _, isDrained := strings.Cut(out, "node 3 is drained") // on a busy machine, even the first answer may come after the end
	if exit != 0 || !isDrained || progress != "" && !strings.Contains(progress, "leadership") {
		t.Fatalf("exit code %d: %s", exit, out)
	}
	t.Log(out)
	status, err := c.Status(ctx)
	if err != nil || status.Leader == drained {
		t.Fatalf("node %d still leads: %+v, %v", drained, status, err)
	}
	for _, p := range status.Topics[0].Partitions {
		for _, id := range p.Replicas {
			if id == drained {
				t.Errorf("partition %d is still on node %d", p.Partition, drained)
			}
		}
	}
	count(2)
	if err := f.nodes[drained-1].Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	until(t, "removal", 20*time.Second, func() error { return c.RemoveMember(ctx, drained) })
	if _, err := c.Drained(ctx, drained); !errors.Is(err, client.CodeNotFound) {
		t.Errorf("the removed node is still registered: %v", err)
	}
	count(3)
	healthy(t, f.nodes[0])
}
