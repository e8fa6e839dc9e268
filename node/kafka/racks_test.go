//go:build long

package kafka_test

import (
	"bufio"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// zonedValueBytes keeps a few records below the size up to which a leader sends a page itself.
const zonedValueBytes = 1000

// zoneOf takes the index of a node.
func zoneOf(i int) string { return fmt.Sprint("zone-", i+1) }

func inZones(cfg *node.Config) { cfg.Zone = zoneOf(int(cfg.ID - 1)) }

func zonedRecord(name string, number int) *kgo.Record {
	value := fmt.Appendf(nil, "%0*d", zonedValueBytes, number)
	return &kgo.Record{Topic: name, Key: fmt.Append(nil, number), Value: value}
}

// createInZones creates a topic with one partition, and returns the indexes of its leader and of a follower that is in
// sync.
func (c *cluster) createInZones(name string, configs ...string) (leader, follower int) {
	w := c.dial(0)
	wantCode(c.t, "creating", w.createTopic(name, 3, configs...), nil)
	c.until("the partition is online", func() bool { return c.described(name).Partitions[0].State == topic.Online })
	leader = int(w.metadata(name, false).Partitions[0].Leader) - 1
	follower = (leader + 1) % len(c.nodes)
	c.until("the follower is named", func() bool { return c.namedFor(leader, name, zoneOf(follower)) == follower })
	return leader, follower
}

// namedFor returns the index of the node to which another one sends a consumer in a zone, or -1.
func (c *cluster) namedFor(asked int, name, zone string) int {
	w, r := c.dial(asked), fetchRequest(name, 0)
	defer w.Close()
	r.Rack = zone
	return max(int(w.fetch(r)[0].PreferredReadReplica)-1, -1)
}

// servedBytes returns what the replicas of one node have given to readers. The metric lags by a moment.
func (c *cluster) servedBytes(i int, name string) int {
	response, err := http.Get("http://" + c.nodes[i].AdminAddress() + "/metrics")
	must(c.t, err)
	defer response.Body.Close()
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		if value, ok := strings.CutPrefix(lines.Text(), `rivven_topic_read_bytes_total{topic="`+name+`"} `); ok {
			bytes, err := strconv.ParseFloat(value, 64)
			must(c.t, err)
			return int(bytes)
		}
	}
	return 0
}

// wantServedOnlyBy waits until the replicas have counted so many records.
func (c *cluster) wantServedOnlyBy(only int, name string, records int) {
	c.t.Helper()
	served := make([]int, len(c.nodes))
	c.until("the metrics have the records", func() bool {
		for i := range served {
			served[i] = c.servedBytes(i, name)
		}
		return served[0]+served[1]+served[2] >= records*zonedValueBytes
	})
	if served[only] != served[0]+served[1]+served[2] {
		c.t.Errorf("the nodes have served %v bytes, want all from node %d", served, only+1)
	}
}

// sources counts the bytes of the batches that a client gets from each broker.
type sources [3]atomic.Int64

func (s *sources) OnFetchBatchRead(from kgo.BrokerMetadata, _ string, _ int32, batch kgo.FetchBatchMetrics) {
	s[from.NodeID-1].Add(int64(batch.CompressedBytes))
}

// apartFrom returns what has come from the other brokers.
func (s *sources) apartFrom(i int) int64 {
	return s[0].Load() + s[1].Load() + s[2].Load() - s[i].Load()
}

// zonedReader is a consumer that expects its records without a gap or a repeat.
type zonedReader struct {
	*cluster
	consumer *kgo.Client
	sources  sources
	next     int
}

func (c *cluster) readInZone(name string, zone int, opts ...kgo.Opt) *zonedReader {
	r := &zonedReader{cluster: c}
	r.consumer = c.client(append(opts, kgo.ConsumeTopics(name), kgo.Rack(zoneOf(zone)), kgo.WithHooks(&r.sources))...)
	return r
}

func (r *zonedReader) expect(count int) {
	r.t.Helper()
	for _, got := range r.poll(r.consumer, count) {
		if want := zonedRecord("", r.next); !slices.Equal(got.Value, want.Value) {
			r.t.Fatalf("got the record %s, want %s", got.Key, want.Key)
		}
		r.next++
	}
}

// trickle sends each record only when the last has been read, so the consumer waits at the end for all of them.
func (r *zonedReader) trickle(producer *kgo.Client, name string, count int) {
	r.t.Helper()
	for range count {
		must(r.t, producer.ProduceSync(r.ctx, zonedRecord(name, r.next)).FirstErr())
		r.expect(1)
	}
}

func (r *zonedReader) wantOnlyFrom(i int) {
	r.t.Helper()
	if crossed := r.sources.apartFrom(i); crossed > 0 {
		r.t.Errorf("%d bytes have come from other nodes than %d", crossed, i+1)
	}
}

func TestConsumersReadWithinTheirZone(t *testing.T) {
	shared := startCluster(t, inZones)
	onShared := func(test func(*cluster)) func(*testing.T) {
		return func(t *testing.T) {
			c := *shared
			c.t = t
			test(&c)
		}
	}
	t.Run("BacklogAndTail", onShared(backlogAndTailStayInTheZone))
	t.Run("Transactions", onShared(transactionsStayInTheZone))
	t.Run("Compacted", onShared(compactedRecordsStayInTheZone))
	t.Run("OutOfRange", onShared(offsetOutsideTheLogIsReset))
	t.Run("ManyPartitions", onShared(manyPartitionsCostFewMessages))
	t.Run("LongBacklog", onShared(backlogBeyondOneResponse))
	t.Run("NewReader", onShared(newReaderGetsNoKeptBounds))
}

func (c *cluster) produceZoned(producer *kgo.Client, name string, first, count int) {
	var records []*kgo.Record
	for i := range count {
		records = append(records, zonedRecord(name, first+i))
	}
	must(c.t, producer.ProduceSync(c.ctx, records...).FirstErr())
}

// plainProducer doesn't compress, so that the bytes of a record are the same everywhere.
func (c *cluster) plainProducer(opts ...kgo.Opt) *kgo.Client {
	return c.client(append(opts, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))...)
}

func backlogAndTailStayInTheZone(c *cluster) {
	const name, backlog, tail = "plain", 3000, 50
	_, follower := c.createInZones(name)
	producer := c.plainProducer()
	c.produceZoned(producer, name, 0, backlog)
	r := c.readInZone(name, follower)
	r.expect(backlog)
	r.trickle(producer, name, tail)
	r.wantOnlyFrom(follower)
	c.wantServedOnlyBy(follower, name, backlog+tail)
}

func transactionsStayInTheZone(c *cluster) {
	const name, committed = "transactional", 10
	_, follower := c.createInZones(name)
	producer := c.plainProducer(kgo.TransactionalID("zoned"))
	r := c.readInZone(name, follower, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for i := range committed {
		must(c.t, producer.BeginTransaction())
		c.produceZoned(producer, name, 1000, 2)
		must(c.t, producer.EndTransaction(c.ctx, kgo.TryAbort))
		must(c.t, producer.BeginTransaction())
		c.produceZoned(producer, name, i, 1)
		open := committedOnly(fetchRequest(name, int64(3*i+2)))
		open.Rack = zoneOf(follower)
		if p := c.dial(follower).fetch(open)[0]; len(p.RecordBatches) > 0 || p.ErrorCode != 0 {
			c.t.Fatalf("the follower answers at an open record with %+v", p)
		}
		must(c.t, producer.EndTransaction(c.ctx, kgo.TryCommit))
		r.expect(1)
	}
	r.wantOnlyFrom(follower)
	c.wantServedOnlyBy(follower, name, 3*committed)
}

func compactedRecordsStayInTheZone(c *cluster) {
	const name, keys, tail = "compacted", 1000, 50
	_, follower := c.createInZones(name, "cleanup.policy=compact", "max.compaction.lag.ms=1000")
	producer := c.plainProducer()
	for range 3 {
		c.produceZoned(producer, name, 0, keys)
	}
	w := c.dial(0)
	c.until("the log is cleaned", func() bool { return w.listOffset(name, 0).Offset == 2*keys })
	r := c.readInZone(name, follower)
	r.expect(keys)
	r.trickle(producer, name, tail)
	r.wantOnlyFrom(follower)
	// The leader's metric includes what the cleaner has read.
	if !eventually(func() bool { return c.servedBytes(follower, name) >= (keys+tail)*zonedValueBytes }) {
		c.t.Errorf("the follower's own copy has served only %d bytes", c.servedBytes(follower, name))
	}
}

func offsetOutsideTheLogIsReset(c *cluster) {
	const name = "trimmed"
	leader, follower := c.createInZones(name)
	producer := c.plainProducer()
	for i := range 10 {
		c.produceZoned(producer, name, i, 1)
	}
	c.dial(leader).expect("trimming", trimRequest(name, 5), nil)
	for _, offset := range []int64{2, 11} {
		r := fetchRequest(name, offset)
		r.Rack = zoneOf(follower)
		if p := c.dial(leader).fetch(r)[0]; p.ErrorCode != kerr.OffsetOutOfRange.Code || p.PreferredReadReplica >= 0 {
			c.t.Errorf("at offset %d the leader answers %+v, want OFFSET_OUT_OF_RANGE", offset, p)
		}
	}
}

func trimRequest(name string, offset int64) *kmsg.DeleteRecordsRequest {
	return &kmsg.DeleteRecordsRequest{Version: 1, TimeoutMillis: 30_000, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}},
	}}
}

func TestConsumerOutlivesTheReplicaInItsZone(t *testing.T) {
	const name = "orders"
	c := startCluster(t, inZones)
	leader, follower := c.createInZones(name)
	producer, r := c.plainProducer(), c.readInZone(name, follower)
	r.trickle(producer, name, 10)
	r.wantOnlyFrom(follower)

	c.kill(follower)
	r.trickle(producer, name, 10)
	if named := c.namedFor(leader, name, zoneOf(follower)); named >= 0 {
		t.Errorf("the leader names the dead node %d", named+1)
	}

	c.start(follower)
	c.until("the consumer is back in its zone", func() bool {
		before := r.sources[follower].Load()
		r.trickle(producer, name, 1)
		return r.sources[follower].Load() > before
	})
}

// The node in the zone still takes clients, but its replica gets nothing more from the leader.
func TestReplicaThatLagsDelaysNoConsumer(t *testing.T) {
	const name = "orders"
	c := startCluster(t, inZones)
	leader, follower := c.createInZones(name)
	producer, r := c.plainProducer(), c.readInZone(name, follower)
	r.trickle(producer, name, 10)

	system := c.nodes[follower].System()
	replica := system.NewLocalPID(c.described(name).Partitions[0].PID.Id)
	process, _ := system.ProcessRegistry.GetLocal(replica.Id)
	process.SendSystemMessage(replica, &actor.SuspendMailbox{})
	r.trickle(producer, name, 10)
	if c.namedFor(leader, name, zoneOf(follower)) >= 0 {
		t.Error("the leader names a replica that lags")
	}
	process.SendSystemMessage(replica, &actor.ResumeMailbox{})
	c.until("the replica is named again", func() bool { return c.namedFor(leader, name, zoneOf(follower)) == follower })
	r.trickle(producer, name, 10)
}

// A balancer that keeps its clients in their zones then does what client.rack can't.
func TestNodeBehindOneAddressNamesNoReplicaAndReadsItsOwnCopy(t *testing.T) {
	const name, count = "orders", 20
	c := startCluster(t, func(cfg *node.Config) {
		inZones(cfg)
		cfg.Kafka.Advertise = "127.0.0.1:9" // nobody connects to it
	})
	c.create(name, 1)
	c.until("the partition is online", func() bool { return c.described(name).Partitions[0].State == topic.Online })
	leader := int(c.described(name).Partitions[0].Leader) - 1
	follower := (leader + 1) % len(c.nodes)
	producer, consumer := c.dial(leader), c.dial(follower)
	c.until("the nodes know of the shared address", func() bool {
		return producer.brokers()[0].NodeID == 0 && consumer.brokers()[0].NodeID == 0
	})
	for offset := range int64(count) {
		r := fetchRequest(name, offset)
		r.MaxWaitMillis = 20
		consumer.fetch(r) // it leaves a tail
		batch := kafka.Batch(nil, strings.Repeat("x", zonedValueBytes))
		wantCode(t, "produce", producer.produce(name, 0, batch).ErrorCode, nil)
		r.MaxWaitMillis = 30_000
		if got := len(consumer.records(r)); got != 1 {
			t.Fatalf("got %d records at offset %d", got, offset)
		}
	}
	c.wantServedOnlyBy(follower, name, count)
	if named := c.namedFor(leader, name, zoneOf(follower)); named >= 0 {
		t.Errorf("the only broker names node %d", named+1)
	}
}

func TestJavaAndLibrdkafkaReadWithinTheirZone(t *testing.T) {
	await.Long(t)
	for name, program := range map[string]func(testing.TB) []string{
		"java": func(t testing.TB) []string {
			libs := filepath.Join(kafkaLibs(t), "*")
			return []string{"java", "-XX:TieredStopAtLevel=1", "-cp", libs, "testdata/RoundTrips.java"}
		},
		"librdkafka": func(t testing.TB) []string { return []string{kafkaPython(t), "testdata/round_trips.py"} },
	} {
		t.Run(name, func(t *testing.T) {
			command := program(t)
			c := startCluster(t, inZones)
			leader, follower := c.createInZones(name)
			var trips roundTrips
			servers := c.address(0) + "," + c.address(1) + "," + c.address(2)
			command = append(command, name, "bootstrap.servers="+servers, "client.rack="+zoneOf(follower))
			c.runProgram(trips.report, command...)
			readMore := func() {
				before, _ := trips.state()
				c.until("the client has read 30 more records", func() bool {
					read, failure := trips.state()
					if failure != "" {
						t.Fatal(failure)
					}
					return read >= before+30
				})
			}
			readMore()
			c.until("the follower has served records", func() bool { return c.servedBytes(follower, name) > 0 })
			if crossed := c.servedBytes(leader, name); crossed > 0 {
				t.Errorf("the leader has served %d bytes", crossed)
			}
			c.kill(follower)
			readMore()
		})
	}
}
