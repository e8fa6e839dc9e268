//go:build long

package kafka_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func TestRestartedNodeTakesNoClientUntilItReachesItsPeers(t *testing.T) {
	c := startCluster(t, nil)
	for i := range c.nodes {
		c.kill(i)
	}
	c.start(0)
	w, request := c.dial(0), &kmsg.MetadataRequest{Version: 8, Topics: []kmsg.MetadataRequestTopic{}}
	w.send(request)
	if answer, err := kafka.ReadAnswer(w, request); err == nil {
		t.Errorf("the lone node names the brokers %+v", answer.(*kmsg.MetadataResponse).Brokers)
	}
	c.start(1)
	c.start(2)
	client := c.client(kgo.SeedBrokers(c.address(0)))
	must(t, client.ProduceSync(c.ctx, &kgo.Record{Topic: "ready", Value: []byte("tea")}).FirstErr())
}

func TestPartitionWhoseOnlyReplicaIsDeadHasNoLeader(t *testing.T) {
	c := startCluster(t, func(cfg *node.Config) { cfg.Rack = fmt.Sprint("rack", cfg.ID) })
	must(t, c.nodes[0].Topics().Create(c.ctx, "single", topic.Config{Partitions: 3, ReplicationFactor: 1}))
	c.create("triple", 3)
	w := c.dial(0)
	for p := range int32(3) {
		wantCode(t, "single", w.produce("single", p, kafka.Batch(nil, "a")).ErrorCode, nil)
		wantCode(t, "triple", w.produce("triple", p, kafka.Batch(nil, "a")).ErrorCode, nil)
	}
	for _, b := range w.brokers() {
		if b.Rack == nil || *b.Rack != fmt.Sprint("rack", b.NodeID) {
			t.Errorf("broker %d has the rack %v", b.NodeID, b.Rack)
		}
	}
	lost := slices.IndexFunc(w.metadata("single", false).Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Replicas[0] == 3 })

	c.kill(2)
	c.until("the failover has ended", func() bool {
		isOver := len(w.brokers()) == 2
		for _, p := range w.metadata("triple", false).Partitions {
			if p.Leader < 0 || p.ErrorCode != 0 {
				t.Fatalf("an ordinary failover shows %+v", p)
			}
			isOver = isOver && len(p.ISR) == 2
		}
		return isOver
	})
	for i, p := range w.metadata("single", false).Partitions {
		isOffline := p.Leader == -1 && p.ErrorCode == kerr.LeaderNotAvailable.Code && slices.Equal(p.OfflineReplicas, []int32{3}) && len(p.ISR) == 0
		if isOffline != (i == lost) {
			t.Fatalf("partition %d has lost its replica, and the answer has %+v", lost, p)
		}
	}
	wantCode(t, "a write without a replica", w.produce("single", int32(lost), kafka.Batch(nil, "a")).ErrorCode, kerr.NotLeaderForPartition)

	c.start(2)
	c.until("the partition has a leader again", func() bool { return w.metadata("single", false).Partitions[lost].Leader == 3 })
	wantCode(t, "a write after the return", w.produce("single", int32(lost), kafka.Batch(nil, "a")).ErrorCode, nil)
}
