//go:build long

package kafka_test

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func TestTopicsReturnToTheRetentionThatTheyInherited(t *testing.T) {
	c := startNodes(t, 1, func(cfg *node.Config) {
		cfg.LogDefaults = map[string]string{"log.max_age": "7d", "log.max_bytes": "1048576B"} // the size is spelled like a client's
	})
	w := c.dial(0)
	expect := func(name, age, size string, own ...string) {
		t.Helper()
		if got := c.described(name).Settings; got["log.max_age"] != age || got["log.max_bytes"] != size {
			t.Errorf("%s has %v, want the limits %q and %q", name, got, age, size)
		}
		w.wantOwn(name, own...)
	}
	alter := func(name string, edits ...string) {
		t.Helper()
		wantCode(t, name, w.alter(name, edits...), nil)
	}
	purge := func(name string) {
		t.Helper()
		alter(name, "retention.ms=1000", "retention.bytes=2000")
		expect(name, "1s", "2000B", "retention.ms=1000", "retention.bytes=2000")
		alter(name, "retention.ms", "retention.bytes")
	}

	wantCode(t, "create", w.createTopic("heir", 1), nil)
	expect("heir", "7d", "1048576B")
	alter("heir", "retention.ms", "retention.bytes")
	wantCode(t, "replace", w.replace("heir", "segment.ms=5"), nil)
	expect("heir", "7d", "1048576B", "segment.ms=5")
	alter("heir", "segment.ms")
	purge("heir")
	expect("heir", "7d", "1048576B")
	alter("heir", "retention.ms=1000")
	wantCode(t, "replace", w.replace("heir"), nil)
	expect("heir", "7d", "1048576B")

	// A reset deletes nothing that the topic has kept so far.
	alter("heir", "retention.ms=-1", "retention.bytes=2000000")
	alter("heir", "retention.ms", "retention.bytes")
	expect("heir", "", "")

	same := []string{"retention.ms=604800000", "retention.bytes=1048576"}
	wantCode(t, "create", w.createTopic("explicit", 1, same...), nil)
	expect("explicit", "168h0m0s", "1048576B", same...)
	purge("explicit")
	expect("explicit", "", "")
	alter("explicit", same...)
	expect("explicit", "168h0m0s", "1048576B", same...)
	alter("explicit", "retention.ms", "retention.bytes")
	expect("explicit", "7d", "1048576B")
	alter("explicit", "log.max_age")
	expect("explicit", "", "1048576B")

	// This is also how a topic from before the defaults looks.
	must(t, c.nodes[0].Topics().Create(c.ctx, "unlimited", topic.Config{Partitions: 1, ReplicationFactor: 1, Settings: &topic.Settings{"log.max_age": "-1", "log.max_bytes": "-1", "log.compression": "producer"}}))
	purge("unlimited")
	expect("unlimited", "", "")
}

// Terraform's provider replaces a topic whose replication factor changes, unless both requests are offered.
func TestReassignmentsAreRefusedAndListed(t *testing.T) {
	c := startCluster(t, nil)
	offered, err := offeredVersions(c.address(0))
	must(t, err)
	for _, key := range []kmsg.Key{kmsg.AlterPartitionAssignments, kmsg.ListPartitionReassignments} {
		if _, isOffered := offered[key]; !isOffered {
			t.Fatalf("%s isn't offered", key.Name())
		}
	}
	topics, w := c.nodes[0].Topics(), c.dial(0)
	must(t, topics.Create(c.ctx, "orders", topic.Config{Partitions: 2, ReplicationFactor: 1}))
	wantCode(t, "a reassignment", codeFor(reassignmentOf("orders", 1, 2))(w), kerr.InvalidReplicaAssignment)

	list := func(topics ...kmsg.ListPartitionReassignmentsRequestTopic) []kmsg.ListPartitionReassignmentsResponseTopic {
		return w.ask(&kmsg.ListPartitionReassignmentsRequest{Topics: topics}).(*kmsg.ListPartitionReassignmentsResponse).Topics
	}
	c.until("the partition is on node 1", func() bool {
		_ = topics.Reassign(c.ctx, "orders", 0, []uint64{1}) // the check below decides
		p := c.described("orders").Partitions[0]
		return p.Move == nil && p.Replicas[0] == 1 && len(list()) == 0
	})
	c.kill(2) // so the move can't end
	must(t, topics.Reassign(c.ctx, "orders", 0, []uint64{3}))
	moves := list(kmsg.ListPartitionReassignmentsRequestTopic{Topic: "orders", Partitions: []int32{0}})
	if len(moves) != 1 || len(moves[0].Partitions) != 1 {
		t.Fatalf("the moves are %+v", moves)
	}
	if p := moves[0].Partitions[0]; !slices.Equal(p.Replicas, []int32{3, 1}) || !slices.Equal(p.AddingReplicas, []int32{3}) || !slices.Equal(p.RemovingReplicas, []int32{1}) {
		t.Errorf("the move is %+v", p)
	}
	if all, other := list(), list(kmsg.ListPartitionReassignmentsRequestTopic{Topic: "ready", Partitions: []int32{0}}); len(all) == 0 || len(other) > 0 {
		t.Errorf("all moves are %+v, and those of another topic %+v", all, other)
	}
}

func reassignmentOf(name string, replicas ...int32) *kmsg.AlterPartitionAssignmentsRequest {
	return &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 60_000, AllowReplicationFactorChange: true, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: name, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}},
	}}
}
