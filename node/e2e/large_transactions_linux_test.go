//go:build long

package e2e

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
)

var transactionalIDs = flag.Int("e2e.ids", 3_000_000, "the number of ids in BenchmarkTransactionalIDs")

// startLargeKafka returns three nodes with the default timers, and the option with which a client finds them.
func startLargeKafka(b *testing.B) (*largeLogs, kgo.Opt) {
	c := &largeLogs{cluster: newCluster(b, 3)}
	b.Setenv("RIVVEN_LOGS_TOPICS", "*")
	var brokers []string
	for i, port := range freeport.Ports(b, 3) {
		brokers = append(brokers, fmt.Sprint("127.0.0.1:", port))
		c.members[i].app = true
		c.members[i].environment = []string{"RIVVEN_KAFKA_BIND_ADDRESS=" + brokers[i]}
	}
	c.startNodes()
	c.ask("wait", "--nodes", "3")
	return c, kgo.SeedBrokers(brokers...)
}

func (c *cluster) kafkaClient(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(options...)
	c.must(err)
	c.t.Cleanup(client.Close)
	return client
}

// BenchmarkTransactionalIDs starts producers with new ids, as Flink does, far beyond what the ledger can keep.
func BenchmarkTransactionalIDs(b *testing.B) {
	const clients, reports = 300, 6
	c, brokers := startLargeKafka(b)
	start := func(broker *kgo.Broker, number int64) error {
		request := kmsg.NewPtrInitProducerIDRequest()
		request.TransactionalID = new(fmt.Sprintf("flink-orders-%d-%d", number%32, number/32))
		request.TransactionTimeoutMillis = 3_600_000
		answer, err := request.RequestWith(b.Context(), broker)
		if err == nil {
			err = kerr.ErrorForCode(answer.ErrorCode)
		}
		return err
	}
	var connections []*kgo.Broker
	for i := range clients {
		connections = append(connections, c.kafkaClient(brokers).SeedBrokers()[i%3])
	}
	c.until("the ledger answers", patience, func(context.Context) error { return start(connections[0], 0) })
	var last, repeats atomic.Int64
	for part := 1; part <= reports; part++ {
		end, began := int64(*transactionalIDs*part/reports), time.Now()
		_, cpuBefore := c.cost()
		var all sync.WaitGroup
		for _, broker := range connections {
			all.Go(func() {
				for last.Load() < end {
					number := last.Add(1)
					err := start(broker, number)
					for ; kerr.IsRetriable(err); err = start(broker, number) {
						repeats.Add(1)
					}
					if err != nil {
						b.Errorf("id %d: %v", number, err)
						return
					}
				}
			})
		}
		all.Wait()
		_, cpu := c.cost()
		var memory, disk float64
		for _, m := range c.members {
			memory = max(memory, m.procField("status", "RssAnon:", 0)*1024)
			disk = max(disk, diskBytes(m.dataDir()))
		}
		fmt.Printf("%d ids after another %.0f s and %.0f s of processor time: %d repeats, at most %.0f MB in memory and %.0f MB on disk\n",
			end, time.Since(began).Seconds(), (cpu-cpuBefore)/1e6, repeats.Load(), memory/1e6, disk/1e6)
	}
}

// BenchmarkStableEnds asks for the ends of 1,000 partitions, alone and beside an open transaction with 1 GB in all of them.
func BenchmarkStableEnds(b *testing.B) {
	const partitions, recordBytes = 1000, 500_000
	c, brokers := startLargeKafka(b)
	c.ask("topics", "create", "large", "--partitions", fmt.Sprint(partitions))
	c.ask("wait", "--timeout", "5m")
	reader := c.kafkaClient(brokers)
	ask := func(isolation int8, want int64) time.Duration {
		topic := kmsg.ListOffsetsRequestTopic{Topic: "large"}
		for p := range int32(partitions) {
			topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1, Timestamp: -1})
		}
		request := &kmsg.ListOffsetsRequest{ReplicaID: -1, IsolationLevel: isolation, Topics: []kmsg.ListOffsetsRequestTopic{topic}}
		began := time.Now()
		answer, err := request.RequestWith(b.Context(), reader)
		c.must(err)
		for _, p := range answer.Topics[0].Partitions {
			if p.ErrorCode != 0 || p.Offset != want {
				b.Fatalf("the answer is %+v, want the offset %d", p, want)
			}
		}
		return time.Since(began)
	}
	compare := func(name string, plainEnd int64) {
		var plain, stable []time.Duration
		for range 21 {
			plain = append(plain, ask(0, plainEnd))
			stable = append(stable, ask(1, 0))
		}
		median := func(times []time.Duration) float64 {
			return slices.Sorted(slices.Values(times))[len(times)/2].Seconds() * 1000
		}
		b.ReportMetric(median(plain), name+"-plain-ms")
		b.ReportMetric(median(stable), name+"-stable-ms")
	}
	compare("alone", 0)

	producer := c.kafkaClient(brokers, kgo.TransactionalID("large"), kgo.TransactionTimeout(time.Hour), kgo.MaxBufferedBytes(32<<20),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	c.must(producer.BeginTransaction())
	value := make([]byte, recordBytes)
	rand.Read(value)
	for i := range int32(2 * partitions) {
		producer.Produce(b.Context(), &kgo.Record{Topic: "large", Partition: i % partitions, Value: value}, nil)
	}
	c.must(producer.Flush(b.Context()))
	compare("open", 2)
}
