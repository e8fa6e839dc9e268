//go:build long

package kafka_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func TestStrandedProducers(t *testing.T) {
	c := startCluster(t, nil)
	run := func(name string, test func(sequencer)) {
		t.Run(name, func(t *testing.T) {
			own := *c
			own.t = t
			own.create(name, 1)
			s := sequencer{&own, own.dial(0), name}
			s.awaitInSync(3)
			test(s)
		})
	}
	var cases sync.WaitGroup // they mostly wait for the leader's refusals
	for name, test := range map[string]func(sequencer){
		"RecreatedTopic": recreatedTopic, "LostEnd": lostEnd, "SecondBatchOvertakes": secondBatchOvertakes,
		"EarlierBatchesFail": earlierBatchesFail, "RebuiltBatch": rebuiltBatch, "PredecessorWaitsElsewhere": predecessorWaitsElsewhere,
		"ReusedSequences": reusedSequences,
	} {
		cases.Go(func() { run(name, test) })
	}
	cases.Wait()
	run("IdleProducer", idleProducer)
	run("PredecessorHangsInAFailover", predecessorHangsInAFailover)
}

// sequencer is an idempotent producer whose sequences the test chooses.
type sequencer struct {
	*cluster
	wire  wire
	topic string
}

func (s sequencer) request(sequence int32, values ...string) *kmsg.ProduceRequest {
	request := kafka.Produce(s.topic, 0, kafka.Batch(from(1, sequence), values...))
	request.TimeoutMillis = 3000 // the leader waits for a predecessor for half of it
	return request
}

func (s sequencer) expect(want *kerr.Error, sequence int32, values ...string) {
	s.t.Helper()
	request := s.request(sequence, values...)
	if want == nil {
		request.TimeoutMillis = 30_000
	}
	s.wire.send(request)
	wantCode(s.t, fmt.Sprintf("%q at sequence %d", values, sequence), s.wire.produced(request).ErrorCode, want)
}

func (s sequencer) expectLog(offset int64, want ...string) {
	s.t.Helper()
	answer := s.dial(0).fetch(fetchRequest(s.topic, offset))[0]
	log, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset}, &answer, kgo.DefaultDecompressor(), nil)
	var got []string
	for _, r := range log.Records {
		got = append(got, string(r.Value))
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("the log is %q, want %q", got, want)
	}
}

func (s sequencer) awaitInSync(count int) {
	s.until(fmt.Sprint(count, " replicas are in sync"), func() bool { return len(s.wire.metadata(s.topic, false).Partitions[0].ISR) == count })
}

// Five batches are in flight, as with Java's client.
func recreatedTopic(s sequencer) {
	s.expect(nil, 0, "old")
	wantCode(s.t, "delete", s.wire.deleteTopic(s.topic), nil)
	wantCode(s.t, "create", s.wire.createTopic(s.topic, 3), nil)
	wantCode(s.t, "another producer", s.wire.produce(s.topic, 0, kafka.Batch(nil, "other")).ErrorCode, nil)
	values := []string{"a", "b", "c", "d", "e"}
	for i, value := range values {
		s.wire.send(s.request(int32(1+i), value))
	}
	for _, value := range values {
		if err := kerr.ErrorForCode(s.wire.produced(s.request(0, value)).ErrorCode); !kerr.IsRetriable(err) {
			s.t.Fatalf("the first attempt at %q gets %v, want a retriable error", value, err)
		}
	}
	for range 2 {
		for i, value := range values {
			s.expect(nil, int32(1+i), value)
		}
	}
	s.expectLog(1, values...)
}

func idleProducer(s sequencer) {
	const others, perRequest = 4800, 200
	value := strings.Repeat("x", 8<<10) // a log keeps all writers of its last 32 MiB
	s.expect(nil, 0, "early")
	for first := int64(0); first < others; first += perRequest {
		request := s.request(0, "")
		request.TimeoutMillis = 30_000
		batches := make([]kmsg.ProduceRequestTopicPartition, perRequest)
		for i := range batches {
			batches[i].Records = kafka.Batch(from(100+first+int64(i), 0), value)
		}
		request.Topics[0].Partitions = batches
		for _, answer := range s.wire.ask(request).(*kmsg.ProduceResponse).Topics[0].Partitions {
			must(s.t, kerr.ErrorForCode(answer.ErrorCode))
		}
	}
	// A leader remembers more writers than its log, until it has been idle for a minute. A new leader saves the test that wait.
	leader := func() int32 { return s.wire.metadata(s.topic, false).Partitions[0].Leader }
	next := leader()%3 + 1
	must(s.t, s.nodes[0].Topics().Elect(s.ctx, s.topic, 0, topic.Election{Node: uint64(next)}))
	s.until("the leader has changed", func() bool { return leader() == next })
	s.expect(kerr.NotEnoughReplicas, 1, "late")
	s.expect(nil, 1, "late")
	s.expect(nil, 2, "later")
	s.expectLog(1+others, "late", "later")
}

// After a restore or an accepted loss, the log ends before batches that were acknowledged. Clients go on in a new epoch.
func lostEnd(s sequencer) {
	s.expect(nil, 0, "kept")
	s.expect(kerr.NotEnoughReplicas, 7, "next")
	s.expect(kerr.OutOfOrderSequenceNumber, 7, "next")
	again := kafka.Batch(func(b *kmsg.RecordBatch) { b.ProducerID, b.ProducerEpoch, b.FirstSequence = 1, 1, 0 }, "next")
	wantCode(s.t, "the new epoch", s.wire.produce(s.topic, 0, again).ErrorCode, nil)
	s.expectLog(0, "kept", "next")
}

func secondBatchOvertakes(s sequencer) {
	s.expect(kerr.NotEnoughReplicas, 2, "c")
	s.expect(kerr.NotEnoughReplicas, 1, "b")
	for i, value := range []string{"a", "b", "c"} {
		s.expect(nil, int32(i), value)
	}
	s.expectLog(0, "a", "b", "c")
}

func earlierBatchesFail(s sequencer) {
	s.expect(kerr.NotEnoughReplicas, 5, "taken")
	s.expect(nil, 5, "taken")
	for _, w := range []wire{s.wire, s.dial(1)} {
		s.wire = w
		for range 2 {
			s.expect(kerr.NotEnoughReplicas, 0, "first")
		}
		for range 2 {
			s.expect(kerr.NotEnoughReplicas, 4, "previous")
		}
		s.expect(kerr.NotEnoughReplicas, 4, "previous", "with the same end")
	}
	s.wire = s.dial(2)
	s.expect(nil, 6, "next")
	s.expectLog(0, "taken", "next")
}

func rebuiltBatch(s sequencer) {
	s.expect(kerr.NotEnoughReplicas, 5, "one send")
	s.expect(nil, 5, "another send")
	s.expectLog(0, "another send")
}

// After a leader has moved, kafkajs still has sends queued for the old one.
func predecessorWaitsElsewhere(s sequencer) {
	s.expect(nil, 0, "a")
	s.expect(kerr.NotEnoughReplicas, 2, "one send")
	s.expect(kerr.NotEnoughReplicas, 2, "another send")
	s.expect(nil, 1, "b")
	s.expect(nil, 2, "c")
	s.expectLog(0, "a", "b", "c")
}

// kafkajs has missed the answer for its first send, and gives the same sequences to the second.
func reusedSequences(s sequencer) {
	wantCode(s.t, "create", s.wire.createTopic("kept", 3), nil)
	rebuilt := func(b *kmsg.RecordBatch) {
		from(1, 0)(b)
		b.FirstTimestamp++
		b.MaxTimestamp++
		compressedWith(kgo.GzipCompression())(b)
	}
	long := strings.Repeat("b", 100<<10) // it isn't in the first page that the server reads for a short batch
	for _, s.topic = range []string{s.topic, "kept"} {
		s.expect(nil, 0, "a", long)
		if got := s.dial(1).produce(s.topic, 0, kafka.Batch(rebuilt, "a", long)); got.ErrorCode != 0 || got.BaseOffset != 0 {
			s.t.Errorf("a repeat with another time gets %+v", got)
		}
		if got := s.dial(1).produce(s.topic, 0, kafka.Batch(rebuilt, "a", "c")); got.ErrorCode != 0 || got.BaseOffset != 2 {
			s.t.Errorf("other records get %+v", got)
		}
		s.expect(nil, 1, "d")
		s.expect(nil, 2, "e")
		s.expectLog(2, "a", "c", "d", "e")
	}
}

// This is how kafkajs behaves with concurrent sends, while one of them waits for a silent node.
func predecessorHangsInAFailover(s sequencer) {
	s.kill(2)
	s.awaitInSync(2)
	for _, hanging := range []int32{0, 2} {
		s.expect(kerr.NotEnoughReplicas, hanging+1, "one send")
		s.expect(kerr.NotEnoughReplicas, hanging+1, "another send")
		s.expect(nil, hanging, "a")
		s.expect(nil, hanging+1, "b")
	}
	for range 2 {
		s.expect(kerr.NotEnoughReplicas, 5, "a send with the app's timestamp")
	}
	s.expectLog(0, "a", "b", "a", "b")
}

// After a refused record, Java's client moves its open batches to a new epoch, and sends a later batch before it repeats them.
func TestNewEpochAfterARefusedRecordDoesNotWait(t *testing.T) {
	c := startCluster(t, nil)
	wantCode(t, "create", c.dial(0).createTopic("orders", 3, "max.message.bytes=1000"), nil)
	batch := func(epoch int16, sequence int32, value string) []byte {
		return kafka.Batch(func(b *kmsg.RecordBatch) { b.ProducerID, b.ProducerEpoch, b.FirstSequence = 7, epoch, sequence }, value)
	}
	wantCode(t, "the first record", c.dial(0).produce("orders", 0, batch(0, 0, "a")).ErrorCode, nil)
	leader := int(c.described("orders").Partitions[0].Leader) - 1
	w, other := c.dial((leader+1)%3), c.dial((leader+2)%3)
	refusedAtOnce := func(batch []byte) {
		t.Helper()
		if got := w.produce("orders", 0, batch); got.ErrorCode != kerr.NotEnoughReplicas.Code || !strings.Contains(*got.ErrorMessage, "previous batch") {
			t.Fatalf("got the code %d, want the server's own refusal, which doesn't wait for the leader", got.ErrorCode)
		}
	}
	store := func(w wire, batch []byte) {
		c.until("the batch is stored", func() bool { return w.produce("orders", 0, batch).ErrorCode == 0 })
	}
	large := string(make([]byte, 2000))

	wantCode(t, "a large record", w.produce("orders", 0, batch(0, 1, large)).ErrorCode, kerr.MessageTooLarge)
	refusedAtOnce(batch(0, 2, "b"))
	refusedAtOnce(batch(1, 1, "c"))
	store(w, batch(1, 0, "b"))
	store(w, batch(1, 1, "c"))

	// This time the new epoch begins through another node, and the leader dies. The refusal then costs a retry, and no more.
	wantCode(t, "another large record", w.produce("orders", 0, batch(1, 2, large)).ErrorCode, kerr.MessageTooLarge)
	store(other, batch(2, 0, "d"))
	store(other, batch(2, 1, "e"))
	c.kill(leader)
	refusedAtOnce(batch(2, 1, "e"))
	store(w, batch(2, 1, "e"))
	store(w, batch(2, 2, "f"))
	var log []string
	for _, r := range w.records(fetchRequest("orders", 0)) {
		log = append(log, string(r.Value))
	}
	if got := strings.Join(log, ""); got != "abcdef" {
		t.Errorf("the log is %q", got)
	}
}
