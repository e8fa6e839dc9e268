//go:build long

package kafka_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// The producer's compressed batches are stored untouched, and the survivors fill several carriers.
func TestCompactedTopic(t *testing.T) {
	const name, keys, total = "table", 1000, 4000
	c := startCluster(t, nil)
	w := c.dial(0)
	wantCode(t, "creating", w.createTopic(name, 3, "retention.ms=1000", "cleanup.policy=compact", "max.compaction.lag.ms=1000"), nil)
	client := c.client(kgo.DefaultProduceTopic(name), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	records := make([]*kgo.Record, total)
	for i := range records {
		records[i] = kgo.KeyStringRecord(fmt.Sprint(i%keys), fmt.Sprint(i, strings.Repeat(" ", 1000)))
		records[i].Timestamp = time.UnixMilli(int64(1000 + i))
	}
	records[0].Key = []byte("once")
	must(t, client.ProduceSync(c.ctx, records...).FirstErr())
	survivors := append(records[:1:1], records[total-keys:]...)
	end := records[total-1].Offset + 1

	offsetAt := func(millis int64) int64 {
		r := listOffsetsOf(name, millis, 0)
		r.Version = 7
		return w.ask(r).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
	}
	c.until("the log is cleaned", func() bool { return offsetAt(1001) == survivors[1].Offset })
	for millis, want := range map[int64]int64{-2: 0, -1: end, -3: end - 1, 0: 0, 4700: records[3700].Offset, 5000: -1} {
		if got := offsetAt(millis); got != want {
			t.Errorf("the offset at %d is %d, want %d", millis, got, want)
		}
	}
	for offset, want := range map[int64]*kerr.Error{0: nil, end: nil, end + 1: kerr.OffsetOutOfRange} {
		r := fetchOf(name, offset)
		r.Version = 12
		p := w.ask(r).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		wantCode(t, fmt.Sprint("fetching at ", offset), p.ErrorCode, want)
		if want == nil && (p.LogStartOffset != 0 || p.HighWatermark != end) {
			t.Errorf("a fetch at %d has the bounds %d and %d, want 0 and %d", offset, p.LogStartOffset, p.HighWatermark, end)
		}
	}

	reader := c.client(kgo.ConsumeTopics(name))
	got := c.poll(reader, len(survivors))
	later := kgo.KeyStringRecord("later", "value")
	must(t, client.ProduceSync(c.ctx, later).FirstErr())
	got = append(got, c.poll(reader, 1)...)
	for i, want := range append(survivors, later) {
		if r := got[i]; r.Offset != want.Offset || string(r.Value) != string(want.Value) || r.Timestamp.UnixMilli() != want.Timestamp.UnixMilli() {
			t.Fatalf("record %d is %.10q at offset %d, want %.10q at %d", i, r.Value, r.Offset, want.Value, want.Offset)
		}
	}
}

func TestCompactDeleteIsCleanedByDefault(t *testing.T) {
	const name, keys, total = "sessions", 101, 6040
	c := startCluster(t, nil)
	w := c.dial(0)
	wantCode(t, "creating", w.createTopic(name, 1, "cleanup.policy=compact,delete", "segment.ms=1000"), nil)
	if got := c.described(name).Settings; got["log.compact"] != "true" || got["log.compact.delete"] != "true" {
		t.Fatalf("the topic has %v", got)
	}
	records := make([]*kgo.Record, total)
	for i := range records {
		records[i] = kgo.KeyStringRecord(fmt.Sprint(i%keys), fmt.Sprint(i))
	}
	must(t, c.client(kgo.DefaultProduceTopic(name)).ProduceSync(c.ctx, records...).FirstErr())
	c.until("only the last record of each key is served", func() bool {
		got := w.records(fetchRequest(name, 0))
		return len(got) > 0 && got[0].Offset == records[total-keys].Offset
	})
}

func TestTopicWithoutACleanerRefusesToPromiseOne(t *testing.T) {
	c := startNodes(t, 1, nil)
	w := c.dial(0)
	wantCode(t, "creating", w.createTopic("plain", 1), nil)
	wantCode(t, "adding compaction", w.alter("plain", "cleanup.policy+=compact"), kerr.InvalidConfig)

	// A topic that already has the policy without a cleaner takes other changes, and the same policy again.
	stored := &topic.Settings{"log.kafka.cleanup.policy": "compact,delete"}
	must(t, c.nodes[0].Topics().Create(c.ctx, "old", topic.Config{Partitions: 1, ReplicationFactor: 1, Settings: stored}))
	wantCode(t, "replacing", w.replace("old", "cleanup.policy=compact,delete", "retention.ms=60000"), nil)
}

func TestCompactDeleteOnlyExpiresIfAskedTo(t *testing.T) {
	const both = "cleanup.policy=compact,delete"
	c := startNodes(t, 1, func(cfg *node.Config) { cfg.Kafka.CompactDelete = "expire" })
	w := c.dial(0)
	wantCode(t, "creating", w.createTopic("as-before", 1, both), nil)
	wantCode(t, "creating with the largest lag", w.createTopic("unlimited", 1, both, "max.compaction.lag.ms=9223372036854775807"), nil)
	wantCode(t, "creating with a lag", w.createTopic("lag", 1, "max.compaction.lag.ms=60000", both, "retention.ms=-1"), nil)
	for name, want := range map[string]string{"as-before": "", "unlimited": "", "lag": "true"} {
		if got := c.described(name).Settings; got["log.compact"] != want || got["log.compact.delete"] != want {
			t.Errorf("the topic %s has %v", name, got)
		}
	}
	wantCode(t, "switching a topic without a cleaner", w.alter("as-before", "cleanup.policy=compact"), kerr.InvalidConfig)
}

func startWithDefaultRetention(t *testing.T) *cluster {
	return startCluster(t, func(cfg *node.Config) {
		cfg.LogDefaults = map[string]string{"log.max_age": "7d"}
	})
}

func TestToolsSwitchBetweenCompactAndCompactDelete(t *testing.T) {
	c := startWithDefaultRetention(t)
	w := c.dial(0)
	want := func(name, maxAge string, own ...string) {
		t.Helper()
		w.wantOwn(name, own...)
		if got := c.described(name).Settings; got["log.max_age"] != maxAge || got["log.compact"] != "true" {
			t.Errorf("the topic %s has %v, want log.max_age=%s", name, got, maxAge)
		}
	}
	wantCode(t, "creating", w.createTopic("own", 1, "retention.ms=60000", "cleanup.policy=delete,compact"), nil)
	want("own", "1m0s", "cleanup.policy=delete,compact", "retention.ms=60000")
	wantCode(t, "taking delete out", w.alter("own", "cleanup.policy-=delete"), nil)
	want("own", "", "cleanup.policy=compact", "retention.ms=60000")
	wantCode(t, "putting it back", w.alter("own", "cleanup.policy+=delete"), nil)
	want("own", "1m0s", "cleanup.policy=compact,delete", "retention.ms=60000")
	wantCode(t, "replacing all settings", w.replace("own", "cleanup.policy=compact"), nil)
	want("own", "", "cleanup.policy=compact")
	wantCode(t, "ending the compaction", w.alter("own", "cleanup.policy=delete"), kerr.InvalidConfig)

	wantCode(t, "creating", w.createTopic("inherits", 1, "cleanup.policy=compact,delete"), nil)
	want("inherits", "7d", "cleanup.policy=compact,delete")
	wantCode(t, "switching", w.alter("inherits", "cleanup.policy=compact"), nil)
	want("inherits", "", "cleanup.policy=compact")
	wantCode(t, "switching back", w.alter("inherits", "cleanup.policy=compact,delete"), nil)
	want("inherits", "", "cleanup.policy=compact,delete") // the default would begin to delete a table's keys
}

func TestCompactDeleteTopicIsTrimmedAndExpires(t *testing.T) {
	const name = "windows"
	c := startWithDefaultRetention(t)
	w := c.dial(0)
	wantCode(t, "creating", w.createTopic(name, 1, "cleanup.policy=compact,delete"), nil)
	client := c.client(kgo.DefaultProduceTopic(name), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(t, client.ProduceSync(c.ctx, kgo.KeyStringRecord("a", "1"), kgo.KeyStringRecord("b", "1"), kgo.KeyStringRecord("c", "1"), kgo.KeyStringRecord("b", "2")).FirstErr())
	trim := deleteRecordsOf(name, 0, 1)
	if p := w.ask(trim).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.LowWatermark != 1 {
		t.Fatalf("the trim has given %+v", p)
	}
	wantCode(t, "fetching below the start", w.fetch(fetchRequest(name, 0))[0].ErrorCode, kerr.OffsetOutOfRange)
	if got := w.records(fetchRequest(name, 1)); len(got) != 2 || got[0].Offset != 2 || got[1].Offset != 3 {
		t.Errorf("the log has %v, want the offsets 2 and 3", got)
	}
	wantCode(t, "purging", w.alter(name, "retention.ms=1000"), nil)
	c.until("the log is empty", func() bool { return w.listOffset(name, -2).Offset == 4 })
	if p := w.fetch(fetchRequest(name, 4))[0]; p.ErrorCode != 0 || p.HighWatermark != 4 || w.listOffset(name, -1).Offset != 4 {
		t.Errorf("a fetch at the end of the empty log has given %+v", p)
	}
}

func TestCleanedRecordsGoOutCompressed(t *testing.T) {
	const keys, valueBytes = 500, 1000
	c := startCluster(t, nil)
	w := c.dial(0)
	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}
	for number, codec := range codecs {
		name := fmt.Sprint("table", number)
		wantCode(t, "creating", w.createTopic(name, 3, "cleanup.policy=compact", "max.compaction.lag.ms=1000"), nil)
		records := make([]*kgo.Record, 2*keys)
		for i := range records {
			records[i] = kgo.KeyStringRecord(fmt.Sprint(i%keys), fmt.Sprintf("%-*d", valueBytes, i))
		}
		producer := c.client(kgo.DefaultProduceTopic(name), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(codec))
		must(t, producer.ProduceSync(c.ctx, records...).FirstErr())
	}
	for number := range codecs {
		fetchIn := func(version int16) *kmsg.FetchRequest {
			return edited(fetchOf(fmt.Sprint("table", number), 0), func(r *kmsg.FetchRequest) { r.Version = version })
		}
		c.until("the log is cleaned", func() bool { return w.records(fetchIn(12))[0].Offset >= keys })
		got, size := w.records(fetchIn(12)), len(w.fetch(fetchIn(12))[0].RecordBatches)
		if len(got) != keys || int(got[0].Attrs.CompressionType()) != number || number > 0 && size > keys*valueBytes/5 {
			t.Errorf("%d records of the codec %d go out with the codec %d, in %d bytes", len(got), number, got[0].Attrs.CompressionType(), size)
		}
		for i, r := range got {
			if want := fmt.Sprintf("%-*d", valueBytes, keys+i); string(r.Value) != want {
				t.Fatalf("record %d is %.10q, want %.10q", i, r.Value, want)
			}
		}
		if old := w.records(fetchIn(9)); old[0].Attrs.CompressionType() == 4 {
			t.Error("a client from before zstd gets that codec")
		}
	}
}
