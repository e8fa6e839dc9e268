//go:build long

package node_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// The other tests of package topiclog are simulated. This one has goroutines and files, for the race detector.
func TestLogsOnRealNodes(t *testing.T) {
	t.Parallel()
	const producers, each, partitions = 8, 40, 2
	f, kind := newFleet(t, 3), node.WithKinds(topiclog.Topics("*", topiclog.Files("events")))
	f.ready(f.start(0, kind), f.start(1, kind), f.start(2, kind))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	until(t, "the topic is created", time.Minute, func() error {
		if _, err := f.nodes[0].Topics().Describe(ctx, "orders"); err == nil {
			return nil
		}
		return f.nodes[0].Topics().Create(ctx, "orders", topic.Config{Partitions: partitions, ReplicationFactor: 3})
	})
	logs := topiclog.NewClient(f.nodes[0])
	var all, halfway sync.WaitGroup
	halfway.Add(producers)
	for producer := range producers {
		all.Go(func() {
			for i := range each {
				if i == each/2 {
					halfway.Done()
				}
				if _, err := logs.Append(ctx, "orders", uint32(producer%partitions), fmt.Append(nil, producer, i)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for p := range uint32(partitions) {
		all.Go(func() {
			next := map[int]int{}
			for event, err := range logs.Read(ctx, "orders", p, topiclog.Cursor{}) {
				var producer, i int
				if _, bad := fmt.Sscan(string(event.Data), &producer, &i); err != nil || bad != nil || i != next[producer] {
					t.Errorf("partition %d has %q at offset %d, want event %d of its producer; error %v", p, event.Data, event.Offset, next[producer], err)
					return
				}
				if next[producer]++; event.Next.Offset == producers*each/partitions {
					return
				}
			}
		})
	}
	halfway.Wait()
	if err := f.nodes[2].Shutdown(ctx); err != nil {
		t.Error(err)
	}
	all.Wait()
}
