package node_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// actorIDs returns the sorted ids of all actors on a system, without futures and other processes of protoactor.
func actorIDs(system *actor.ActorSystem) []string {
	var ids []string
	for _, bucket := range system.ProcessRegistry.LocalPIDs.LocalPIDs {
		for id, process := range bucket.Items() {
			if _, is := process.(*actor.ActorProcess); is {
				ids = append(ids, id)
			}
		}
	}
	slices.Sort(ids)
	return ids
}

// sums is a durable kind whose keys are sums. A message adds to one and receives the new sum.
var sums = ringactor.Durable("sum", func(_ *ringactor.Turn, sum *wrapperspb.Int64Value, message proto.Message) (proto.Message, error) {
	add, ok := message.(*wrapperspb.Int64Value)
	if !ok {
		return nil, ringactor.Unhandled(message)
	}
	sum.Value += add.GetValue()
	return sum, nil
}, ringactor.Partitions(2), ringactor.Replicas(2))

func addTo(t testing.TB, n *node.Node, key string, amount int64) int64 {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	sum, err := ringactor.Request[*wrapperspb.Int64Value](ctx, n, sums, key, wrapperspb.Int64(amount))
	if err != nil {
		t.Fatalf("adding %d to %s: %v", amount, key, err)
	}
	return sum.GetValue()
}

// Every actor of a running node must have a reserved id and an entry in WireTypes. An actor without them would accept any message from
// other nodes, even Stop.
func TestEveryActorOfANodeIsReserved(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	f := newFleet(t, 2)
	f.start(0, node.WithKinds(sums))
	f.start(1, node.WithKinds(sums))
	f.ready(f.nodes...)
	until(t, "both nodes are connected", 20*time.Second, func() error { return seesAlive(f.nodes[0], 2) })
	if got := addTo(t, f.nodes[0], "a", 1); got != 1 {
		t.Errorf("the sum is %d, want 1", got)
	}

	accepted := node.WireTypes()
	seen := make(map[string]bool)
	for _, id := range actorIDs(f.nodes[0].System()) {
		name, _, child := strings.Cut(id, "/")
		for _, prefix := range []string{actors.RaftPrefix, actors.DurablePrefix} {
			if rest, ok := strings.CutPrefix(id, prefix); ok {
				name, child = prefix, strings.Contains(rest, "/")
			}
		}
		if !actors.Reserved(id) {
			t.Errorf("actor %s has no reserved id: any node may stop it", id)
		}
		if _, listed := accepted[name]; !listed {
			t.Errorf("actor %s: node.WireTypes doesn't say what %s accepts from other nodes", id, name)
		}
		seen[name] = seen[name] || !child
	}
	for name := range accepted {
		if !seen[name] {
			t.Errorf("node.WireTypes lists %s, and no such actor runs", name)
		}
	}
}
