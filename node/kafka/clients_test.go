//go:build long

package kafka_test

import (
	"fmt"
	"io"
	"math"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// One cluster serves all these cases, because starting it takes longer than they do.
func TestClients(t *testing.T) {
	shared := startCluster(t, func(cfg *node.Config) {
		cfg.Kafka.CreatePartitions = 2
		cfg.Logs.Topics = "r*"
	})
	for name, test := range map[string]func(*cluster){
		"GoAndKafkaReadEachOther": goAndKafkaReadEachOther, "PlainTopic": plainTopic, "Compressions": compressions,
		"PipelineKeepsOrder": pipelineKeepsOrder, "RepeatsAreStoredOnce": repeatsAreStoredOnce, "SequencesWrap": sequencesWrap, "EpochsFence": epochsFence,
		"TooLarge": tooLarge, "FetchLimits": fetchLimits, "FetchWaits": fetchWaits, "Offsets": offsets,
		"Administration": administration, "HiddenTopics": hiddenTopics,
		"ManySmallTopics": manySmallTopics, "FetchGathers": fetchGathers, "FutureHasNoOffset": futureHasNoOffset,
		"MergedBatchesFit": mergedBatchesFit,
	} {
		t.Run(name, func(t *testing.T) {
			c := *shared
			c.t = t
			test(&c)
		})
	}
}

func TestFailedCreationOnFirstUseIsReported(t *testing.T) {
	c := startCluster(t, func(cfg *node.Config) {
		cfg.Kafka.CreatePartitions = 1
		cfg.Partitioning.ReplicationFactor = 4
	})
	wantCode(t, "too few nodes", c.dial(0).metadata("orders", true).ErrorCode, kerr.LeaderNotAvailable)
	response, err := http.Get("http://" + c.nodes[0].AdminAddress() + "/metrics")
	must(t, err)
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	must(t, err)
	if !strings.Contains(string(metrics), `reason="not_created"} 1`) {
		t.Error("the refusal isn't counted")
	}
}

func (w wire) produced(request *kmsg.ProduceRequest) kmsg.ProduceResponseTopicPartition {
	w.t.Helper()
	return w.receive(request).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
}

func (w wire) produce(name string, partition int32, batch []byte) kmsg.ProduceResponseTopicPartition {
	w.t.Helper()
	request := kafka.Produce(name, partition, batch)
	w.send(request)
	return w.produced(request)
}

// fetchRequest asks for the first partitions of a topic, each from its offset.
func fetchRequest(name string, offsets ...int64) *kmsg.FetchRequest {
	r := &kmsg.FetchRequest{Version: 11, MinBytes: 1, MaxBytes: 50 << 20, Topics: []kmsg.FetchRequestTopic{{Topic: name}}}
	for i, offset := range offsets {
		r.Topics[0].Partitions = append(r.Topics[0].Partitions, kmsg.FetchRequestTopicPartition{Partition: int32(i), FetchOffset: offset, PartitionMaxBytes: 1 << 20})
	}
	return r
}

func (w wire) fetch(r *kmsg.FetchRequest) []kmsg.FetchResponseTopicPartition {
	w.t.Helper()
	return w.ask(r).(*kmsg.FetchResponse).Topics[0].Partitions
}

func (w wire) metadata(name string, mayCreate bool) kmsg.MetadataResponseTopic {
	w.t.Helper()
	r := &kmsg.MetadataRequest{Version: 8, AllowAutoTopicCreation: mayCreate, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
	return w.ask(r).(*kmsg.MetadataResponse).Topics[0]
}

func from(producer int64, sequence int32) func(*kmsg.RecordBatch) {
	return func(b *kmsg.RecordBatch) { b.ProducerID, b.ProducerEpoch, b.FirstSequence = producer, 0, sequence }
}

func goAndKafkaReadEachOther(c *cluster) {
	at := time.UnixMilli(1_700_000_000_000)
	ours := []topiclog.Record{
		{Key: []byte("k"), Data: []byte("v"), Headers: []topiclog.Header{{Key: "h", Value: []byte("1")}, {Key: "h"}}, ProducedAt: at},
		{Key: []byte{}, ProducedAt: at.Add(-time.Hour)},
		{Data: []byte{}, ProducedAt: at.Add(time.Second)},
	}
	client := c.client(kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("r-both"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for _, r := range ours {
		theirs := &kgo.Record{Topic: "r-both", Key: r.Key, Value: r.Data, Timestamp: r.ProducedAt}
		for _, h := range r.Headers {
			theirs.Headers = append(theirs.Headers, kgo.RecordHeader(h))
		}
		must(c.t, client.ProduceSync(c.ctx, theirs).FirstErr())
	}
	logs := topiclog.NewClient(c.nodes[1])
	_, err := logs.AppendRecords(c.ctx, "r-both", 0, nil, ours...)
	must(c.t, err)

	for i, r := range c.poll(client, 2*len(ours)) {
		got := topiclog.Record{Key: r.Key, Data: r.Value, ProducedAt: time.UnixMilli(r.Timestamp.UnixMilli())}
		for _, h := range r.Headers {
			got.Headers = append(got.Headers, topiclog.Header(h))
		}
		if want := ours[i%len(ours)]; r.Offset != int64(i) || !reflect.DeepEqual(got, want) {
			c.t.Errorf("Kafka's client reads %#v at offset %d, want %#v at %d", got, r.Offset, want, i)
		}
	}
	for e, err := range logs.Read(c.ctx, "r-both", 0, topiclog.Cursor{}) {
		must(c.t, err)
		got := topiclog.Record{Key: e.Key, Data: e.Data, Headers: e.Headers, ProducedAt: e.ProducedAt}
		if want := ours[int(e.Offset)%len(ours)]; !reflect.DeepEqual(got, want) {
			c.t.Errorf("Go reads %#v at offset %d, want %#v", got, e.Offset, want)
		}
		if e.Behind == 0 {
			break
		}
	}
}

func plainTopic(c *cluster) {
	must(c.t, c.nodes[0].Topics().Create(c.ctx, "r-plain", topic.Config{Partitions: 1, Settings: &topic.Settings{"log.records": "false"}}))
	client := c.client(kgo.ConsumeTopics("r-plain"))
	must(c.t, client.ProduceSync(c.ctx, &kgo.Record{Topic: "r-plain", Value: []byte("tea")}).FirstErr())
	if r := c.poll(client, 1)[0]; string(r.Value) != "tea" || r.Key != nil || r.Attrs.TimestampType() != 1 {
		c.t.Errorf("got %+v, want the value with the leader's time", r)
	}
	keyed := kafka.Batch(func(b *kmsg.RecordBatch) {
		b.Records = (&kmsg.Record{Length: 8, Key: []byte("k"), Value: []byte("v")}).AppendTo(nil)
	}, "v")
	answer := c.dial(0).produce("r-plain", 0, keyed)
	wantCode(c.t, "a key", answer.ErrorCode, kerr.InvalidRecord)
	if answer.ErrorMessage == nil || !strings.Contains(*answer.ErrorMessage, "log.records") {
		c.t.Error("the refusal doesn't name the setting")
	}
}

func compressions(c *cluster) {
	c.create("r-packed", 1)
	reader, value := c.client(kgo.ConsumeTopics("r-packed")), strings.Repeat("tea ", 1000)
	for _, codec := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		must(c.t, c.client(kgo.ProducerBatchCompression(codec)).ProduceSync(c.ctx, &kgo.Record{Topic: "r-packed", Value: []byte(value)}).FirstErr())
		if got := c.poll(reader, 1)[0].Value; string(got) != value {
			c.t.Errorf("%v: got %d other bytes", codec, len(got))
		}
	}
}

func pipelineKeepsOrder(c *cluster) {
	c.create("r-pipeline", 2)
	var requests []kmsg.Request
	for i := range int32(300) {
		requests = append(requests, kafka.Produce("r-pipeline", 0, kafka.Batch(nil, "a", "b")), kafka.Produce("r-pipeline", 1, kafka.Batch(from(1, 2*i), "a", "b")))
	}
	w := c.dial(2)
	w.send(requests...)
	for i, r := range requests {
		if got := w.produced(r.(*kmsg.ProduceRequest)); got.ErrorCode != 0 || got.Partition != int32(i%2) || got.BaseOffset != int64(i/2*2) {
			c.t.Fatalf("answer %d is %+v", i, got)
		}
	}
}

// Batches that wait for an earlier one become one append. Small keyed records are larger there than in their batches.
func mergedBatchesFit(c *cluster) {
	const batches, records = 400, 300
	c.create("r-merged", 1)
	event := topiclog.Event{Key: []byte("12345"), Data: make([]byte, 35), ProducedAt: time.Now()}
	request := kafka.Produce("r-merged", 0, kafka.BatchOf(nil, slices.Repeat([]topiclog.Event{event}, records)...))
	request.Topics[0].Partitions = slices.Repeat(request.Topics[0].Partitions, batches)
	for i, got := range c.dial(0).ask(request).(*kmsg.ProduceResponse).Topics[0].Partitions {
		if got.ErrorCode != 0 || got.BaseOffset != int64(i*records) {
			c.t.Fatalf("batch %d has the code %d and the offset %d", i, got.ErrorCode, got.BaseOffset)
		}
	}
}

func repeatsAreStoredOnce(c *cluster) {
	c.create("r-once", 1)
	for i := range c.nodes {
		w := c.dial(i)
		for sequence := range int32(3) {
			if got := w.produce("r-once", 0, kafka.Batch(from(1, sequence), "a")); got.ErrorCode != 0 || got.BaseOffset != int64(sequence) {
				c.t.Errorf("sequence %d through node %d: %+v", sequence, i+1, got)
			}
		}
	}
	longer := c.dial(1).produce("r-once", 0, kafka.Batch(from(1, 0), "a", "a", "a", "a"))
	wantCode(c.t, "the first batch again, with more records", longer.ErrorCode, kerr.NotEnoughReplicas)
	gap := kafka.Produce("r-once", 0, kafka.Batch(from(1, 9), "a"))
	gap.TimeoutMillis = 1000
	w := c.dial(0)
	w.send(gap)
	if code := w.produced(gap).ErrorCode; !kerr.IsRetriable(kerr.ErrorForCode(code)) {
		c.t.Errorf("a gap in the sequences gets %v, want a retriable code", kerr.ErrorForCode(code))
	}
}

// Each batch goes through another connection, which doesn't know how often the sequences have wrapped.
func sequencesWrap(c *cluster) {
	c.create("r-wrap", 3)
	logs := topiclog.NewClient(c.nodes[0])
	for partition, laps := range []uint64{1, 1, 5} {
		first := int32(math.MaxInt32 - 1 - partition%2) // the wrap lies between two batches, or within one
		_, err := logs.AppendStamped(c.ctx, "r-wrap", uint32(partition), topiclog.Stamp{Writer: kafka.WriterOf(7), Sequence: (laps-1)<<31 + uint64(first)}, []byte("x"))
		must(c.t, err)
		same := c.dial(0)
		for i := range int32(3) {
			batch := kafka.Batch(from(7, (first+2*i)&math.MaxInt32), "a", "b")
			for _, w := range []wire{c.dial(1), same, c.dial(2)} {
				if got := w.produce("r-wrap", int32(partition), batch); got.ErrorCode != 0 || got.BaseOffset != int64(1+2*i) {
					c.t.Errorf("partition %d, batch %d: offset %d, %v", partition, i, got.BaseOffset, kerr.ErrorForCode(got.ErrorCode))
				}
			}
		}
	}
}

// A client raises its epoch when it gives up a batch, which a frozen node may still deliver.
func epochsFence(c *cluster) {
	c.create("r-epochs", 1)
	send := func(epoch int16, sequence int32) kmsg.ProduceResponseTopicPartition {
		batch := kafka.Batch(func(b *kmsg.RecordBatch) { b.ProducerID, b.ProducerEpoch, b.FirstSequence = 7, epoch, sequence }, "a")
		return c.dial(int(sequence)%3).produce("r-epochs", 0, batch)
	}
	for offset, batch := range [][2]int16{{0, 0}, {0, 1}, {2, 0}, {2, 1}} {
		if got := send(batch[0], int32(batch[1])); got.ErrorCode != 0 || got.BaseOffset != int64(offset) {
			c.t.Errorf("epoch and sequence %v: %+v", batch, got)
		}
	}
	wantCode(c.t, "the next batch of an old epoch", send(0, 2).ErrorCode, kerr.InvalidProducerEpoch)
	wantCode(c.t, "the first batch of an old epoch", send(1, 0).ErrorCode, kerr.InvalidProducerEpoch)
	if got := send(2, 2); got.ErrorCode != 0 || got.BaseOffset != 4 {
		c.t.Errorf("the present epoch goes on with %+v", got)
	}
}

func tooLarge(c *cluster) {
	c.create("r-large", 1)
	w, half := c.dial(0), strings.Repeat("x", 600<<10)
	large, next := kafka.Produce("r-large", 0, kafka.Batch(from(1, 0), half, half)), kafka.Produce("r-large", 0, kafka.Batch(from(1, 2), "c"))
	w.send(large, next)
	wantCode(c.t, "the large batch", w.produced(large).ErrorCode, kerr.MessageTooLarge)
	if got := w.produced(next); got.ErrorCode != kerr.NotEnoughReplicas.Code || !strings.Contains(*got.ErrorMessage, "previous batch") {
		c.t.Errorf("its successor gets %+v, want the server's own refusal", got)
	}
	for i, value := range []string{half, half, "c"} { // as Java's client goes on
		if got := w.produce("r-large", 0, kafka.Batch(from(1, int32(i)), value)); got.ErrorCode != 0 || got.BaseOffset != int64(i) {
			c.t.Errorf("part %d: %+v", i, got)
		}
	}
	wantCode(c.t, "20 MiB", w.produce("r-large", 0, kafka.Batch(nil, strings.Repeat("x", 20<<20))).ErrorCode, kerr.MessageTooLarge)
	wantCode(c.t, "the most that fits", w.produce("r-large", 0, kafka.Batch(nil, strings.Repeat("x", 1<<20-11))).ErrorCode, nil)
}

func fetchLimits(c *cluster) {
	const partitions, eventBytes = 4, 10 << 10
	c.create("r-limits", partitions)
	w := c.dial(0)
	for i := range int32(10 * partitions) {
		wantCode(c.t, "produce", w.produce("r-limits", i%partitions, kafka.Batch(nil, strings.Repeat("x", eventBytes))).ErrorCode, nil)
	}
	for _, test := range []struct{ maxBytes, partitionMaxBytes, least, most int32 }{
		{50 << 20, 1 << 20, 40 * eventBytes, 41 * eventBytes},
		{55 << 10, 1 << 20, 4 * eventBytes, 55 << 10},
		{50 << 20, 25 << 10, 8 * eventBytes, partitions * 25 << 10},
		{1, 1, eventBytes, eventBytes + 100}, // the consumer must get on
	} {
		r := fetchRequest("r-limits", make([]int64, partitions)...)
		r.MaxBytes = test.maxBytes
		for i := range partitions {
			r.Topics[0].Partitions[i].PartitionMaxBytes = test.partitionMaxBytes
		}
		var size int32
		for _, p := range w.fetch(r) {
			size += int32(len(p.RecordBatches))
		}
		if size < test.least || size > test.most {
			c.t.Errorf("%+v: the answer has %d bytes", test, size)
		}
	}
}

func fetchWaits(c *cluster) {
	c.create("r-waits", 2)
	producer, r := c.dial(0), fetchRequest("r-waits", 0, 0)
	r.MaxWaitMillis, r.MinBytes = 30_000, 1000
	consumers := []wire{c.dial(1), c.dial(1), c.dial(2)}
	for _, w := range consumers {
		w.send(r)
	}
	producer.produce("r-waits", 0, kafka.Batch(nil, "too little"))
	producer.produce("r-waits", 1, kafka.Batch(nil, strings.Repeat("x", 1000)))
	for _, w := range consumers {
		if got := w.receive(r).(*kmsg.FetchResponse).Topics[0].Partitions; len(got[1].RecordBatches) < 1000 {
			c.t.Errorf("the answer came before min_bytes: %+v", got)
		}
	}
	r = fetchRequest("r-waits", 1, 1)
	r.MaxWaitMillis = 20
	for range 3 {
		if got := consumers[0].fetch(r)[0]; got.ErrorCode != 0 || got.HighWatermark != 1 || len(got.RecordBatches) > 0 {
			c.t.Errorf("at the end: %+v", got)
		}
	}
}

// Several appends to one partition make up min_bytes together.
func fetchGathers(c *cluster) {
	const count = 10
	c.create("r-gathers", 1)
	batch := kafka.Batch(nil, strings.Repeat("x", 1000))
	producer, consumer, r := c.dial(0), c.dial(1), fetchRequest("r-gathers", 0)
	r.MaxWaitMillis, r.MinBytes = 30_000, count*1000
	consumer.send(r)
	for range count {
		wantCode(c.t, "produce", producer.produce("r-gathers", 0, batch).ErrorCode, nil)
	}
	answer := consumer.receive(r).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &answer, kgo.DefaultDecompressor(), nil)
	if got.Err != nil || len(got.Records) != count || next != count {
		c.t.Errorf("the answer has %d records up to offset %d, want %d; error %v", len(got.Records), next, count, got.Err)
	}
}

// A topic with one tiny batch has the most entries for its bytes.
func manySmallTopics(c *cluster) {
	c.create("r", 1)
	request := kafka.Produce("r", 0, kafka.Batch(nil, ""))
	request.Topics = slices.Repeat(request.Topics, 200)
	for _, t := range c.dial(0).ask(request).(*kmsg.ProduceResponse).Topics {
		wantCode(c.t, "produce", t.Partitions[0].ErrorCode, nil)
	}
}

// Events that arrive during the search are still too early.
func futureHasNoOffset(c *cluster) {
	c.create("r-future", 1)
	producer, w := c.dial(0), c.dial(1)
	for range 200 {
		producer.send(kafka.Produce("r-future", 0, kafka.Batch(nil, "a")))
		if got := w.listOffset("r-future", time.Now().Add(time.Hour).UnixMilli()); got.ErrorCode != 0 || got.Offset != -1 {
			c.t.Fatalf("ListOffsets in an hour: %+v", got)
		}
	}
}

func (w wire) listOffset(name string, millis int64) kmsg.ListOffsetsResponseTopicPartition {
	w.t.Helper()
	return w.ask(&kmsg.ListOffsetsRequest{Version: 5, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: millis}}},
	}}).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
}

func offsets(c *cluster) {
	c.create("r-offsets", 1)
	w := c.dial(0)
	for range 5 {
		w.produce("r-offsets", 0, kafka.Batch(nil, "a"))
	}
	trimmed := w.ask(&kmsg.DeleteRecordsRequest{Version: 1, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: "r-offsets", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 2}, {Offset: 6}}},
	}}).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions
	if trimmed[0].LowWatermark != 2 || trimmed[1].ErrorCode != kerr.OffsetOutOfRange.Code {
		c.t.Errorf("DeleteRecords: %+v", trimmed)
	}
	for offset, want := range map[int64]*kerr.Error{-1: kerr.OffsetOutOfRange, 1: kerr.OffsetOutOfRange, 2: nil, 5: nil, 6: kerr.OffsetOutOfRange} {
		wantCode(c.t, fmt.Sprint("offset ", offset), w.fetch(fetchRequest("r-offsets", offset))[0].ErrorCode, want)
	}
	wantCode(c.t, "a missing partition", w.fetch(fetchRequest("r-offsets", 2, 0))[1].ErrorCode, kerr.UnknownTopicOrPartition)
	for millis, want := range map[int64]int64{-2: 2, -1: 5, 0: 2, time.Now().Add(time.Hour).UnixMilli(): -1} {
		got := w.listOffset("r-offsets", millis)
		if got.ErrorCode != 0 || got.Offset != want {
			c.t.Errorf("ListOffsets at %d: %+v, want offset %d", millis, got, want)
		}
	}
}

func (w wire) createTopic(name string, factor int16, configs ...string) int16 {
	w.t.Helper()
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: factor}
	for _, c := range configs {
		key, value, _ := strings.Cut(c, "=")
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	return w.ask(&kmsg.CreateTopicsRequest{Version: 4, Topics: []kmsg.CreateTopicsRequestTopic{t}}).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode
}

func (w wire) deleteTopic(name string) int16 {
	w.t.Helper()
	return w.ask(&kmsg.DeleteTopicsRequest{Version: 3, TopicNames: []string{name}}).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode
}

// Each change must show at once through another node.
func administration(c *cluster) {
	wires := []wire{c.dial(0), c.dial(1), c.dial(2)}
	for i := range wires {
		a, b := wires[i], wires[(i+1)%3]
		wantCode(c.t, "create", a.createTopic("r-admin", 3, "retention.ms=3600500", "retention.bytes=5000", "min.insync.replicas=3"), nil)
		if got := b.produce("r-admin", 0, kafka.Batch(nil, "a")); got.ErrorCode != 0 || got.BaseOffset != 0 {
			c.t.Errorf("produce to a new topic: %+v", got)
		}
		wantCode(c.t, "create again", b.createTopic("r-admin", 3), kerr.TopicAlreadyExists)
		var settings []string
		for _, s := range b.ask(&kmsg.DescribeConfigsRequest{Version: 2, Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "r-admin", ConfigNames: []string{"retention.ms", "retention.bytes", "min.insync.replicas"}},
		}}).(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
			settings = append(settings, *s.Value)
		}
		if got := strings.Join(settings, " "); got != "3 5000 3600500" {
			c.t.Errorf("the settings are %s", got)
		}
		grow := &kmsg.CreatePartitionsRequest{Version: 1, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "r-admin", Count: 3}}}
		wantCode(c.t, "grow", a.ask(grow).(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode, nil)
		if got := len(b.metadata("r-admin", false).Partitions); got != 3 {
			c.t.Errorf("the topic has %d partitions, want 3", got)
		}
		wantCode(c.t, "grow again", b.ask(grow).(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode, kerr.InvalidPartitions)
		wantCode(c.t, "delete", a.deleteTopic("r-admin"), nil)
		wantCode(c.t, "after the deletion", b.metadata("r-admin", false).ErrorCode, kerr.UnknownTopicOrPartition)
	}
	w := wires[0]
	wantCode(c.t, "compaction without keys", w.createTopic("r-compact", 3, "cleanup.policy=compact", "log.records=false"), kerr.InvalidConfig)
	wantCode(c.t, "four replicas", w.createTopic("r-four", 4), kerr.InvalidReplicationFactor)
	wantCode(c.t, "a bad name", w.createTopic("r bad", 3), kerr.InvalidTopicException)
}

func hiddenTopics(c *cluster) {
	c.create("untracked", 1)
	w := c.dial(1)
	wantCode(c.t, "metadata", w.metadata("untracked", true).ErrorCode, kerr.UnknownTopicOrPartition)
	wantCode(c.t, "produce", w.produce("untracked", 0, kafka.Batch(nil, "a")).ErrorCode, kerr.UnknownTopicOrPartition)
	wantCode(c.t, "delete", w.deleteTopic("untracked"), kerr.UnknownTopicOrPartition)
	wantCode(c.t, "create outside logs.topics", w.createTopic("outside", 3), kerr.PolicyViolation)
	all := w.ask(&kmsg.MetadataRequest{Version: 8}).(*kmsg.MetadataResponse).Topics
	for _, t := range all {
		if !strings.HasPrefix(*t.Topic, "r") {
			c.t.Errorf("the list has %s", *t.Topic)
		}
	}
	if len(all) == 0 {
		c.t.Error("the list is empty")
	}
}
