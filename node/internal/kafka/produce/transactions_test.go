package produce

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkatest"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
)

func TestTopicsAreFoundInAnyBeginningOfARequest(t *testing.T) {
	want := []string{"orders", "stock", "audit"}
	for _, version := range []int16{3, 12} {
		r := &kmsg.ProduceRequest{Version: version}
		head := len(r.AppendTo(nil))
		if r.IsFlexible() {
			head-- // the request's own tags follow its topics
		}
		for _, name := range want {
			partitions := []kmsg.ProduceRequestTopicPartition{{Records: kafkatest.Batch(nil, "a")}, {Partition: 1}}
			partitions[0].UnknownTags.Set(7, []byte("tagged"))
			r.Topics = append(r.Topics, kmsg.ProduceRequestTopic{Topic: name, Partitions: partitions})
		}
		list := r.AppendTo(nil)[head:]
		for end := range len(list) + 1 {
			got := peekTopics(list[:end], r.IsFlexible())
			if !slices.Equal(got, want[:len(got)]) || end == len(list) && len(got) != len(want) {
				t.Fatalf("version %d has %q in its first %d bytes", version, got, end)
			}
		}
	}
}

func TestRecordsOfATransactionCountTheirNumberAndTravelAlone(t *testing.T) {
	h := handlersWithoutNode()
	take := func(attributes int16) *pendingAppend {
		raw := kafkatest.Batch(func(b *kmsg.RecordBatch) {
			if b.Attributes = attributes; attributes != 0 {
				b.ProducerID, b.ProducerEpoch, b.FirstSequence = 7, 0, 0
			}
		}, "a", "b", "c")
		a := &pendingAppend{}
		header, _ := records.ParseBatch(raw)
		a.readProducer(&header)
		if err := h.takeBatch(t.Context(), a, &cluster.Topic{Rules: records.Rules{HasRecords: true}}, raw); err != nil {
			t.Fatal(err)
		}
		return a
	}
	plain, numbered := take(0), take(records.TransactionalFlag)
	if numbered.size != plain.size+3*8 {
		t.Errorf("three records count as %d bytes, and as %d in a transaction", plain.size, numbered.size)
	}
	if !plain.canMerge(plain) || plain.canMerge(numbered) || numbered.canMerge(plain) || numbered.canMerge(numbered) {
		t.Error("plain batches aren't the only ones that are merged")
	}
}
