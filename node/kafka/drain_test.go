//go:build long

package kafka_test

import (
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node"
)

// The producer isn't idempotent, so a request that a drain had cut off would show as a duplicate.
func TestDrainFailsNoRecord(t *testing.T) {
	const partitions = 6
	c := startCluster(t, nil)
	c.create("orders", partitions)
	for i := range c.nodes {
		c.until("the node names all brokers", func() bool { return len(c.dial(i).brokers()) == 3 })
	}
	producer := c.client(kgo.DisableIdempotentWrite(), kgo.RecordRetries(3), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	var stored [partitions]atomic.Int64
	var isOver atomic.Bool
	var all sync.WaitGroup
	for p := range int32(partitions) {
		all.Go(func() {
			for i := int64(0); !isOver.Load(); i++ {
				r, err := producer.ProduceSync(c.ctx, &kgo.Record{Topic: "orders", Partition: p, Value: strconv.AppendInt(nil, i, 10)}).First()
				if err != nil || r.Offset != i {
					t.Errorf("record %d of partition %d has offset %d, error %v", i, p, r.Offset, err)
					isOver.Store(true)
				}
				stored[p].Add(1)
			}
		})
	}
	awaitProgress := func() {
		for p := range stored {
			before := stored[p].Load()
			c.until("all partitions take records", func() bool { return stored[p].Load() > before || isOver.Load() })
		}
	}
	consumer := c.client(kgo.ConsumeTopics("orders"))
	for i := range 2 {
		awaitProgress()
		must(t, c.nodes[i].Shutdown(c.ctx))
		if brokers := c.dial(2).brokers(); len(brokers) != 2 {
			t.Errorf("after a drain the brokers are %+v", brokers)
		}
		awaitProgress()
		c.start(i)
		c.until("all replicas are in sync", func() bool {
			for _, p := range c.dial(2).metadata("orders", false).Partitions {
				if len(p.ISR) < 3 {
					return false
				}
			}
			return len(c.dial(2).brokers()) == 3
		})
	}
	isOver.Store(true)
	all.Wait()
	total := 0
	for p := range stored {
		total += int(stored[p].Load())
	}
	for _, r := range c.poll(consumer, total) {
		if string(r.Value) != strconv.FormatInt(r.Offset, 10) {
			t.Fatalf("partition %d has %s at offset %d", r.Partition, r.Value, r.Offset)
		}
	}
}

// A client closes its connection to a broker that an answer lacks, and repeats what was open there.
func TestNewBrokerIsKnownToAllBeforeItServes(t *testing.T) {
	for range 5 {
		c := startCluster(t, nil)
		for i := range c.nodes {
			c.dial(i).brokers()
			isIt := func(b kmsg.MetadataResponseBroker) bool { return int(b.NodeID) == i+1 }
			for other := range c.nodes {
				if brokers := c.dial(other).brokers(); !slices.ContainsFunc(brokers, isIt) {
					t.Fatalf("node %d serves clients, but node %d names only %+v", i+1, other+1, brokers)
				}
			}
		}
	}
}

func (w wire) brokers() []kmsg.MetadataResponseBroker {
	return w.ask(&kmsg.MetadataRequest{Version: 8, Topics: []kmsg.MetadataRequestTopic{}}).(*kmsg.MetadataResponse).Brokers
}

func TestOneAddressIsOneBroker(t *testing.T) {
	c := startCluster(t, func(cfg *node.Config) { cfg.Kafka.Advertise = "localhost:19092" })
	for i := range c.nodes {
		w := c.dial(i)
		c.until("the node names one broker", func() bool {
			brokers := w.brokers()
			return len(brokers) == 1 && brokers[0].NodeID == 0 && brokers[0].Port == 19092
		})
		if p := w.metadata("ready", false).Partitions[0]; p.Leader != 0 || len(slices.Compact(slices.Sorted(slices.Values(p.Replicas)))) != 3 {
			t.Fatalf("node %d names the leader %d and the replicas %v", i+1, p.Leader, p.Replicas) // Terraform would replace the topic
		}
		c.until("the leader and two others are in sync", func() bool {
			p := w.metadata("ready", false).Partitions[0]
			return len(p.ISR) == 3 && slices.Contains(p.ISR, p.Leader) && p.Replicas[0] == p.Leader && len(p.OfflineReplicas) == 0
		})
	}
}
