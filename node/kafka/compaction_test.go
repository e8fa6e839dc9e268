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
