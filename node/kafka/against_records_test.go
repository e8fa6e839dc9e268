//go:build long

package kafka_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func init() {
	scripts["sign-in"] = signInScript
	scripts["metadata"] = metadataScript
	scripts["produce"] = produceScript
	scripts["bad-batches"] = badBatchesScript
	scripts["idempotence"] = idempotenceScript
	scripts["fetch"] = fetchScript
	scripts["marks"] = marksScript
	scripts["list-offsets"] = listOffsetsScript
	scripts["delete-records"] = deleteRecordsScript
	scripts["codecs"] = codecsScript
}

// keepAll stops Kafka from deleting the scripts' records, whose timestamps are old.
const keepAll = "retention.ms=-1"

func metadataOf(names ...string) *kmsg.MetadataRequest {
	r := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	for _, name := range names {
		r.Topics = append(r.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return r
}

func listOffsetsOf(name string, millis int64, partitions ...int32) *kmsg.ListOffsetsRequest {
	t := kmsg.ListOffsetsRequestTopic{Topic: name}
	for _, p := range partitions {
		t.Partitions = append(t.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: p, Timestamp: millis, CurrentLeaderEpoch: -1})
	}
	return &kmsg.ListOffsetsRequest{ReplicaID: -1, TimeoutMillis: 60_000, Topics: []kmsg.ListOffsetsRequestTopic{t}}
}

// fetchOf takes an offset for each partition from 0 on. The request doesn't wait.
func fetchOf(name string, offsets ...int64) *kmsg.FetchRequest {
	t := kmsg.FetchRequestTopic{Topic: name}
	for i, offset := range offsets {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = int32(i), offset, 1<<20
		t.Partitions = append(t.Partitions, p)
	}
	r := kmsg.NewPtrFetchRequest()
	r.Topics = append(r.Topics, t)
	return r
}

func deleteRecordsOf(name string, partition int32, before int64) *kmsg.DeleteRecordsRequest {
	partitions := []kmsg.DeleteRecordsRequestTopicPartition{{Partition: partition, Offset: before}}
	return &kmsg.DeleteRecordsRequest{TimeoutMillis: 60_000, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: name, Partitions: partitions}}}
}

// edited returns a request after a change.
func edited[R kmsg.Request](request R, edit func(R)) R {
	edit(request)
	return request
}

func (s *side) produce(label, name string, partition int32, batch []byte) {
	s.ask(label, kafka.Produce(name, partition, batch))
}

func (s *side) newProducer() int64 {
	s.until("producers get ids", func() bool {
		return s.try(kmsg.NewPtrInitProducerIDRequest()).(*kmsg.InitProducerIDResponse).ErrorCode == 0
	})
	return s.ask("a new producer", kmsg.NewPtrInitProducerIDRequest()).(*kmsg.InitProducerIDResponse).ProducerID
}

func signInScript(s *side) {
	s.socket = s.dial()
	s.ask("all topics without signing in", &kmsg.MetadataRequest{})
	s.socket = s.dial()
	s.ask("an unknown mechanism", &kmsg.SASLHandshakeRequest{Mechanism: "NONE"})
	s.socket = s.dial()
	s.ask("versions", &kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1"})
	s.atLeast(kmsg.SASLHandshake, 1)
	s.ask("PLAIN", &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"})
	s.ask("the password", &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(anyPassword)})
}

func metadataScript(s *side) {
	orders := s.topic("orders", 2)
	s.ask("one topic, twice", metadataOf(orders, orders))
	s.ask("an unknown topic", metadataOf(s.name("nil"), orders))
	s.ask("invalid names", metadataOf("no name", "", "..", strings.Repeat("x", 250)))
	s.ask("an empty list", metadataOf())
	s.ask("all topics", &kmsg.MetadataRequest{})
	s.ask("operations", edited(metadataOf(orders, s.name("nil")), func(r *kmsg.MetadataRequest) {
		r.IncludeClusterAuthorizedOperations, r.IncludeTopicAuthorizedOperations = true, true
	}))
	s.ask("coordinators", &kmsg.FindCoordinatorRequest{CoordinatorKey: "a", CoordinatorKeys: []string{"a", "b", ""}})
	s.atLeast(kmsg.Metadata, 12)
	id := s.ask("the id", metadataOf(orders)).(*kmsg.MetadataResponse).Topics[0].TopicID
	s.ask("by id", &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: id}, {Topic: new(s.name("nil"))}}})
	s.ask("an unknown id", &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: [16]byte{7}}}})
}

func produceScript(s *side) {
	orders, one := s.topic("orders", 2, keepAll), kafka.Batch(nil, "a")
	s.produce("keys, headers, nulls and times", orders, 0, kafka.BatchOf(nil,
		topiclog.Event{Key: []byte("k"), ProducedAt: time.UnixMilli(5000)},
		topiclog.Event{Key: []byte{}, Data: []byte{}, ProducedAt: time.UnixMilli(0)},
		topiclog.Event{Data: []byte{0xff}, ProducedAt: time.Now(), Headers: []topiclog.Header{{Key: "h"}, {Key: "h", Value: []byte{}}, {Value: []byte("v")}}},
	))
	for _, acks := range []int16{1, 2, -2} {
		s.ask(fmt.Sprint("acks ", acks), edited(kafka.Produce(orders, 0, one), func(r *kmsg.ProduceRequest) { r.Acks = acks }))
	}
	s.connection().Write(kafka.Frames(edited(kafka.Produce(orders, 0, one), func(r *kmsg.ProduceRequest) { r.Acks = 0 })))
	s.produce("after a batch without an answer", orders, 0, one)
	s.ask("known and unknown partitions", edited(kafka.Produce(s.name("nil"), 0, one), func(r *kmsg.ProduceRequest) {
		partitions := []kmsg.ProduceRequestTopicPartition{{Partition: 2, Records: one}, {Partition: 0, Records: one}, {Partition: -1, Records: one}}
		r.Topics = append(r.Topics, kmsg.ProduceRequestTopic{Topic: orders, Partitions: partitions})
	}))
	s.produce("an invalid name", "no name", 0, one)
	s.ask("all records", fetchOf(orders, 0))
	s.produce("no timestamp", orders, 1, kafka.BatchOf(nil, topiclog.Event{Data: []byte("a"), ProducedAt: time.UnixMilli(-1)}))
	s.ask("no timestamp", fetchOf(orders, 6, 0))
	s.produce("a timestamp of tomorrow", orders, 1, kafka.BatchOf(nil, topiclog.Event{Data: []byte("a"), ProducedAt: time.Now().Add(24 * time.Hour)}))
}

func badBatchesScript(s *side) {
	orders, one := s.topic("orders", 1, keepAll, "max.message.bytes=1000"), kafka.Batch(nil, "a")
	s.produce("beyond the topic's limit", orders, 0, kafka.Batch(nil, strings.Repeat("x", 931)))
	s.produce("at the topic's limit", orders, 0, kafka.Batch(nil, strings.Repeat("x", 930)))
	s.produce("a wrong checksum", orders, 0, append(slices.Clone(one[:len(one)-1]), 1))
	s.produce("two batches", orders, 0, slices.Concat(one, one))
	s.produce("half a batch", orders, 0, one[:30])
	s.produce("no batch", orders, 0, []byte{})
	s.produce("too few records", orders, 0, kafka.Batch(func(b *kmsg.RecordBatch) { b.NumRecords, b.LastOffsetDelta = 2, 1 }, "a"))
	s.produce("a control batch", orders, 0, kafka.Batch(func(b *kmsg.RecordBatch) { b.Attributes = 0x20 }, "a"))
	s.produce("no gzip", orders, 0, kafka.Batch(func(b *kmsg.RecordBatch) { b.Attributes = 1 }, "a"))
	s.produce("a negative sequence", orders, 0, kafka.Batch(from(7, -1), "a"))
	s.ask("what is stored", fetchOf(orders, 0))
}

func idempotenceScript(s *side) {
	orders, id := s.topic("orders", 1, keepAll), s.newProducer()
	send := func(label string, epoch int16, sequence int32, values ...string) {
		s.produce(label, orders, 0, kafka.Batch(func(b *kmsg.RecordBatch) { b.ProducerID, b.ProducerEpoch, b.FirstSequence = id, epoch, sequence }, values...))
	}
	send("the first batch", 0, 0, "a", "b")
	send("the second", 0, 2, "c")
	send("the second again", 0, 2, "c")
	send("the first again", 0, 0, "a", "b")
	send("a new epoch", 1, 0, "d")
	send("the old epoch", 0, 3, "e")
	s.ask("what is stored", fetchOf(orders, 0))
	s.ask("a producer begins again", &kmsg.InitProducerIDRequest{ProducerID: id, ProducerEpoch: 1})
	if s.age == 0 { // our log waits a while for the missing batches
		send("a gap", 1, 5, "f")
		send("the gap remains", 1, 5, "f")
		stranger := kafka.Batch(from(s.newProducer(), 5), "g")
		s.produce("an unknown producer", orders, 0, stranger)
		s.produce("the unknown producer again", orders, 0, stranger)
	}
}

func fetchScript(s *side) {
	orders := s.topic("orders", 2, keepAll)
	s.ask("empty partitions", fetchOf(orders, 0, 0))
	s.produce("three records", orders, 0, kafka.Batch(nil, "a", "b", "c"))
	s.produce("a fourth", orders, 0, kafka.Batch(nil, "d"))
	for _, offset := range []int64{0, 1, 4, 5, -1} {
		s.ask(fmt.Sprint("from ", offset), fetchOf(orders, offset, 0))
	}
	s.ask("an unknown partition", fetchOf(orders, 3, 0, 0))
	s.ask("an unknown topic", fetchOf(s.name("nil"), 0))
	s.ask("an invalid name", fetchOf("no name", 0))
	s.ask("no topics", kmsg.NewPtrFetchRequest())
	s.ask("read committed", edited(fetchOf(orders, 0), func(r *kmsg.FetchRequest) { r.IsolationLevel = 1 }))
	s.ask("a new session", edited(fetchOf(orders, 0), func(r *kmsg.FetchRequest) { r.SessionEpoch = 0 }))
	s.ask("an unknown session", edited(fetchOf(orders, 0), func(r *kmsg.FetchRequest) { r.SessionID, r.SessionEpoch = 7, 1 }))
	s.ask("the end of an unknown session", edited(fetchOf(orders, 0), func(r *kmsg.FetchRequest) { r.SessionID = 7 }))
	s.ask("room for less than a record", edited(fetchOf(orders, 3, 0), func(r *kmsg.FetchRequest) { r.MaxBytes = 1 }))
	s.ask("room for less than a batch", edited(fetchOf(orders, 0), func(r *kmsg.FetchRequest) { r.Topics[0].Partitions[0].PartitionMaxBytes = 1 }))
	s.ask("too few bytes", edited(fetchOf(orders, 0, 0), func(r *kmsg.FetchRequest) { r.MinBytes, r.MaxWaitMillis = 10_000, 10 }))

	waiting := s.begin("at the end", "test", edited(fetchOf(orders, 4, 0), func(r *kmsg.FetchRequest) { r.MinBytes, r.MaxWaitMillis = 1, 30_000 }))
	s.ask("a short wait", edited(fetchOf(orders, 4, 0), func(r *kmsg.FetchRequest) { r.MinBytes, r.MaxWaitMillis = 1, 10 }))
	waiting.stillWaits()
	s.produce("the awaited record", orders, 1, kafka.Batch(nil, "e"))
	waiting.answer()
	s.produce("a record that nobody awaits", orders, 0, kafka.Batch(nil, "f"))
	s.produce("another", orders, 0, kafka.Batch(nil, "g"))
	s.ask("where a reader has waited", fetchOf(orders, 4, 1))
}

// marksScript fills an answer with one partition's record, so that the others have nothing but their marks.
func marksScript(s *side) {
	const partitions = 20
	s.atLeast(kmsg.Fetch, 12)
	orders := s.topic("orders", partitions, keepAll)
	for p := range int32(partitions) {
		s.try(kafka.Produce(orders, p, kafka.Batch(nil, "a")))
	}
	offsets := slices.Repeat([]int64{1}, partitions)
	offsets[0] = 0
	s.ask("a full answer", edited(fetchOf(orders, offsets...), func(r *kmsg.FetchRequest) { r.MaxBytes = 1 }))
	for range 5 {
		s.try(kafka.Produce(orders, 0, kafka.Batch(nil, "b")))
	}
	s.begin("a new reader", "test", edited(fetchOf(orders, 1), func(r *kmsg.FetchRequest) { r.MinBytes, r.MaxWaitMillis = 1, 30_000 })).answer()
}

func listOffsetsScript(s *side) {
	orders := s.topic("orders", 2, keepAll)
	for _, millis := range []int64{1000, 3000} {
		s.try(kafka.Produce(orders, 0, kafka.BatchOf(nil, topiclog.Event{Data: []byte("a"), ProducedAt: time.UnixMilli(millis)})))
	}
	s.ask("the ends", listOffsetsOf(orders, -1, 0, 1, 2))
	s.ask("the starts", listOffsetsOf(orders, -2, 0, 1, -1))
	s.ask("tomorrow", listOffsetsOf(orders, time.Now().Add(24*time.Hour).UnixMilli(), 0, 1))
	s.ask("between two records", listOffsetsOf(orders, 2000, 0, 1))
	s.ask("the latest timestamp", listOffsetsOf(orders, -3, 0))
	s.ask("an unknown topic", listOffsetsOf(s.name("nil"), -1, 0))
	s.ask("an invalid name", listOffsetsOf("no name", -1, 0))
	s.ask("a partition twice", listOffsetsOf(orders, -1, 0, 0))
}

func deleteRecordsScript(s *side) {
	orders := s.topic("orders", 1, keepAll)
	s.ask("a reader at the end", fetchOf(orders, 0))
	for range 3 {
		s.try(kafka.Produce(orders, 0, kafka.Batch(nil, "a", "b")))
	}
	for _, before := range []int64{0, 2, 1, 7, -2} {
		s.ask(fmt.Sprint("before ", before), deleteRecordsOf(orders, 0, before))
	}
	s.ask("the start", listOffsetsOf(orders, -2, 0))
	s.ask("deleted records that were read ahead", fetchOf(orders, 0))
	s.ask("a deleted record", fetchOf(orders, 1))
	s.ask("the rest", fetchOf(orders, 2))
	s.ask("within a batch", deleteRecordsOf(orders, 0, 3))
	s.ask("the start within a batch", listOffsetsOf(orders, -2, 0))
	s.ask("the oldest time within a batch", listOffsetsOf(orders, 0, 0))
	s.ask("a deleted record of that batch", fetchOf(orders, 2))
	s.ask("the rest of that batch", fetchOf(orders, 3))
	s.ask("before the start within a batch", deleteRecordsOf(orders, 0, 2))
	s.ask("all", deleteRecordsOf(orders, 0, -1))
	s.ask("the empty log", fetchOf(orders, 6))
	s.ask("an unknown partition", deleteRecordsOf(orders, 1, 0))
	s.ask("an unknown topic", deleteRecordsOf(s.name("nil"), 0, 0))
}

func compressedWith(codec kgo.CompressionCodec) func(*kmsg.RecordBatch) {
	return func(b *kmsg.RecordBatch) {
		compressor, _ := kgo.DefaultCompressor(codec)
		records, used := compressor.Compress(new(bytes.Buffer), b.Records)
		b.Records, b.Attributes = records, int16(used)
	}
}

func codecsScript(s *side) {
	s.atLeast(kmsg.Produce, 7) // these are the first versions with zstd
	s.atLeast(kmsg.Fetch, 10)
	orders := s.topic("orders", 1, keepAll)
	for i, codec := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		s.produce(fmt.Sprint("codec ", i+1), orders, 0, kafka.Batch(compressedWith(codec), "a", strings.Repeat("b", 1000)))
	}
	s.ask("all records", fetchOf(orders, 0))
	large := strings.Repeat("x", 2<<20)
	s.produce("a large batch", orders, 0, kafka.Batch(nil, large))
	s.produce("a large record that compresses well", orders, 0, kafka.Batch(compressedWith(kgo.Lz4Compression()), large))
}
