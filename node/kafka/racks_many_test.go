//go:build long

package kafka_test

import (
	"bufio"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// sentMessages returns how many messages a node has sent to the others.
func (c *cluster) sentMessages(i int) (count int) {
	response, err := http.Get("http://" + c.nodes[i].AdminAddress() + "/metrics")
	must(c.t, err)
	defer response.Body.Close()
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		if rest, ok := strings.CutPrefix(lines.Text(), "rivven_remote_sent_messages_total{"); ok {
			value, err := strconv.ParseFloat(strings.Fields(rest)[1], 64)
			must(c.t, err)
			count += int(value)
		}
	}
	return count
}

// manyPartitionsCostFewMessages asks a node that leads a third of the partitions. A question for each of the others
// would take 40 messages.
func manyPartitionsCostFewMessages(c *cluster) {
	const name, partitions, few = "many", 60, 20
	c.create(name, partitions)
	c.until("all replicas are in sync", func() bool {
		lags := func(p topic.Partition) bool { return len(p.InSync) < 3 }
		return !slices.ContainsFunc(c.described(name).Partitions, lags)
	})
	var records []*kgo.Record
	var all []int32
	for p := range int32(partitions) {
		all = append(all, p)
		for range p%3 + 1 {
			records = append(records, &kgo.Record{Topic: name, Partition: p, Value: []byte("tea")})
		}
	}
	must(c.t, c.plainProducer(kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(c.ctx, records...).FirstErr())

	wantEnd := func(partition int32, end int64) {
		if want := int64(partition%3 + 1); end != want {
			c.t.Fatalf("partition %d ends at %d, want %d", partition, end, want)
		}
	}
	fetchIn := func(zone int) func(wire) bool {
		return func(w wire) bool {
			r := fetchRequest(name, make([]int64, partitions)...)
			r.Rack, r.MaxWaitMillis = zoneOf(zone), 30_000
			return !slices.ContainsFunc(w.fetch(r), func(p kmsg.FetchResponseTopicPartition) bool {
				if p.HighWatermark < 0 {
					return true
				}
				wantEnd(p.Partition, p.HighWatermark)
				return zone == 0 && len(p.RecordBatches) == 0 || zone != 0 && p.PreferredReadReplica != int32(zone+1)
			})
		}
	}
	list := func(r *kmsg.ListOffsetsRequest) func(wire) bool {
		r.Version = 7
		return func(w wire) bool {
			for _, p := range w.ask(r).(*kmsg.ListOffsetsResponse).Topics[0].Partitions {
				if p.ErrorCode != 0 {
					return false
				}
				wantEnd(p.Partition, p.Offset)
			}
			return true
		}
	}
	for what, ask := range map[string]func(wire) bool{
		"a fetch":        fetchIn(0),
		"a redirect":     fetchIn(1),
		"ends":           list(listOffsetsOf(name, -1, all...)),
		"committed ends": list(stableOffsetsOf(name, -1, all...)),
	} {
		// Gossip and Raft send messages too, so a slow attempt counts too many.
		c.until(what+" takes few messages", func() bool {
			w := c.dial(0)
			defer w.Close()
			before := c.sentMessages(0)
			return ask(w) && c.sentMessages(0)-before < few
		})
	}
}

// backlogBeyondOneResponse lets later requests use the leaders' earlier answers, and then wants the new records.
func backlogBeyondOneResponse(c *cluster) {
	const name, partitions, each = "wide", 12, 40
	c.create(name, partitions)
	producer := c.plainProducer(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(8<<10))
	consumer := c.client(kgo.ConsumeTopics(name), kgo.Rack(zoneOf(0)), kgo.FetchMaxBytes(32<<10),
		kgo.FetchMaxPartitionBytes(16<<10))
	var next [partitions]int
	for round := range 3 {
		var records []*kgo.Record
		for i := range partitions * each {
			record := zonedRecord(name, round*each+i/partitions)
			record.Partition = int32(i % partitions)
			records = append(records, record)
		}
		must(c.t, producer.ProduceSync(c.ctx, records...).FirstErr())
		for _, got := range c.poll(consumer, len(records)) {
			if want := zonedRecord(name, next[got.Partition]); !slices.Equal(got.Value, want.Value) {
				c.t.Fatalf("partition %d has the record %s, want %s", got.Partition, got.Key, want.Key)
			}
			next[got.Partition]++
		}
	}
}

// newReaderGetsNoKeptBounds leaves a leader's answer behind, because the response had room for only one record.
func newReaderGetsNoKeptBounds(c *cluster) {
	const name = "kept"
	_, follower := c.createInZones(name)
	producer := c.plainProducer()
	c.produceZoned(producer, name, 0, 1)
	for end := int64(2); end <= 10; end++ {
		c.produceZoned(producer, name, 0, 1)
		w, r := c.dial(follower), fetchRequest(name, 0)
		r.MaxWaitMillis, r.Topics[0].Partitions[0].PartitionMaxBytes = 30_000, zonedValueBytes
		if got := w.fetch(r)[0].HighWatermark; got != end {
			c.t.Fatalf("the mark is %d after %d records", got, end)
		}
		w.Close()
	}
}
