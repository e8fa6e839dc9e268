//go:build long

package kafka_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ownerLog has the owners of a topic's partitions, as the clients' callbacks report them.
type ownerLog struct {
	t      *testing.T
	mu     sync.Mutex
	owners map[int32]string
	// revoked lists each partition whose reader has been stopped.
	revoked []int32
}

func (l *ownerLog) options(name string) []kgo.Opt {
	revoke := func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, p := range topics["orders"] {
			delete(l.owners, p)
			l.revoked = append(l.revoked, p)
		}
	}
	assign := func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, p := range topics["orders"] {
			if l.owners[p] != "" {
				l.t.Errorf("%s and %s own partition %d", l.owners[p], name, p)
			}
			l.owners[p] = name
		}
	}
	return []kgo.Opt{kgo.OnPartitionsAssigned(assign), kgo.OnPartitionsRevoked(revoke), kgo.OnPartitionsLost(revoke)}
}

// await returns the owners once so many members share the partitions evenly, and what was revoked since the last call.
func (l *ownerLog) await(c *cluster, members, partitions int) (owners map[int32]string, revoked []int32) {
	c.until(fmt.Sprint(members, " members share the partitions"), func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		counts := map[string]int{}
		for _, name := range l.owners {
			counts[name]++
		}
		loads := slices.Collect(maps.Values(counts))
		if len(l.owners) != partitions || len(loads) != members || slices.Max(loads) > slices.Min(loads)+1 {
			return false
		}
		owners, revoked = maps.Clone(l.owners), l.revoked
		l.revoked = nil
		return true
	})
	return owners, revoked
}

func TestOnlyThePartitionsThatMovePause(t *testing.T) {
	const partitions = 30
	t.Parallel()
	c := startCluster(t, nil)
	c.create("orders", partitions)
	log := &ownerLog{t: t, owners: map[int32]string{}}
	start := func(name string) *kgo.Client {
		return c.client(append(log.options(name), kgo.ConsumerGroup("billing"), kgo.ConsumeRegex(), kgo.ConsumeTopics("^ord.*"), kgo.ServerSideBalancer())...)
	}
	first := start("first")
	for i := range 8 {
		start(fmt.Sprint("member-", i))
	}
	log.await(c, 9, partitions)

	start("tenth")
	owners, revoked := log.await(c, 10, partitions)
	if len(revoked) != 3 || slices.ContainsFunc(revoked, func(p int32) bool { return owners[p] != "tenth" }) {
		t.Errorf("the join has paused the partitions %v, and the owners are %v", revoked, owners)
	}
	first.Close()
	if _, revoked = log.await(c, 9, partitions); len(revoked) != 3 || slices.ContainsFunc(revoked, func(p int32) bool { return owners[p] != "first" }) {
		t.Errorf("the leave has paused the partitions %v, whose owners were %v", revoked, owners)
	}
	described := c.dial(0).ask(&kmsg.ConsumerGroupDescribeRequest{Groups: []string{"billing"}}).(*kmsg.ConsumerGroupDescribeResponse).Groups[0]
	if len(described.Members) != 9 {
		t.Errorf("the clients haven't used the consumer protocol: %+v", described)
	}
}
