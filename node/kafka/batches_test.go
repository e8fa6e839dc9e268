//go:build long

package kafka_test

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func TestBatches(t *testing.T) {
	shared := startCluster(t, nil)
	for name, test := range map[string]func(*cluster){
		"PassThrough": batchesPassThrough, "OldTopicsStayPlain": oldTopicsStayPlain, "TopicsCodec": topicsCodec,
		"SeekByRecordTime": seekByRecordTime,
	} {
		t.Run(name, func(t *testing.T) {
			c := *shared
			c.t = t
			test(&c)
		})
	}
}

// allCodecs compress a batch, in the order of their numbers.
var allCodecs = []func(*kmsg.RecordBatch){
	nil, compressedWith(kgo.GzipCompression()), compressedWith(kgo.SnappyCompression()), compressedWith(kgo.Lz4Compression()), compressedWith(kgo.ZstdCompression()),
}

func eventsAt(times ...int64) (events []topiclog.Event) {
	for i, millis := range times {
		e := topiclog.Event{ProducedAt: time.UnixMilli(millis), Key: fmt.Append(nil, i)}
		if i%3 > 0 {
			e.Data = bytes.Repeat([]byte("tea "), 100)
			e.Headers = []topiclog.Header{{Key: "trace", Value: []byte{}}, {Key: "null"}}
		}
		events = append(events, e)
	}
	return events
}

func (w wire) records(r *kmsg.FetchRequest) []*kgo.Record {
	w.t.Helper()
	got, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &w.fetch(r)[0], kgo.DefaultDecompressor(), nil)
	must(w.t, got.Err)
	return got.Records
}

func batchesPassThrough(c *cluster) {
	const checksumAt = 17
	w, logs, events := c.dial(0), topiclog.NewClient(c.nodes[1]), eventsAt(5, 3, 9, 7)
	wantCode(c.t, "create", w.createTopic("kept", 3), nil)
	var sent [][]byte
	for _, codec := range allCodecs { // Go's appends lie between the batches
		sent = append(sent, kafka.BatchOf(codec, events...))
		wantCode(c.t, "produce", w.produce("kept", 0, sent[len(sent)-1]).ErrorCode, nil)
		for _, e := range events {
			_, err := logs.AppendRecords(c.ctx, "kept", 0, nil, topiclog.Record{Key: e.Key, Data: e.Data, Headers: e.Headers, ProducedAt: e.ProducedAt})
			must(c.t, err)
		}
	}
	for i := range c.nodes {
		served := c.dial(i).fetch(fetchRequest("kept", 0))[0].RecordBatches
		for codec, batch := range sent {
			if !bytes.Contains(served, batch[checksumAt:]) {
				c.t.Errorf("node %d doesn't serve the batch with codec %d as it came", i+1, codec)
			}
		}
	}
	expect := func(reader string, offset int64, got topiclog.Event) {
		if want := events[offset%4]; !reflect.DeepEqual(got, want) {
			c.t.Fatalf("%s gets %+v at offset %d, want %+v", reader, got, offset, want)
		}
	}
	for offset := range int64(8 * len(sent)) {
		page, err := logs.Fetch(c.ctx, "kept", 0, topiclog.Cursor{Offset: uint64(offset)}, 1<<20, 0)
		must(c.t, err)
		for i, e := range page.Events {
			expect("Go", offset+int64(i), topiclog.Event{Key: e.Key, Data: e.Data, Headers: e.Headers, ProducedAt: e.ProducedAt})
		}
		for _, version := range []int16{9, 12} {
			records := w.records(edited(fetchRequest("kept", offset), func(r *kmsg.FetchRequest) { r.Version = version }))
			if len(records) == 0 {
				c.t.Fatalf("version %d gets nothing at offset %d", version, offset)
			}
			for i, r := range records {
				e := topiclog.Event{Key: r.Key, Data: r.Value, ProducedAt: time.UnixMilli(r.Timestamp.UnixMilli())}
				for _, h := range r.Headers {
					e.Headers = append(e.Headers, topiclog.Header(h))
				}
				expect("Kafka's client", r.Offset, e)
				if r.Offset != offset+int64(i) || version < 10 && r.Attrs.CompressionType() == 4 {
					c.t.Fatalf("version %d gets offset %d with codec %d in place %d after %d", version, r.Offset, r.Attrs.CompressionType(), i, offset)
				}
			}
		}
	}
}

func oldTopicsStayPlain(c *cluster) {
	must(c.t, c.nodes[0].Topics().Create(c.ctx, "old", topic.Config{Partitions: 1, Settings: &topic.Settings{"log.compression": "s2"}}))
	w, last := c.dial(0), int64(0)
	codecOfNext := func() uint8 {
		last = w.produce("old", 0, kafka.BatchOf(allCodecs[4], eventsAt(1, 2)...)).BaseOffset
		return w.records(fetchRequest("old", last))[0].Attrs.CompressionType()
	}
	set := func(value string) {
		must(c.t, c.nodes[0].Topics().Update(c.ctx, "old", topic.Update{Settings: &topic.SettingsChange{Set: map[string]string{"log.compression": value}}}))
	}
	wantCode(c.t, "a tool sends back what it was shown", w.replace("old", "compression.type=producer"), nil)
	if codec := codecOfNext(); codec != 0 || c.described("old").Settings["log.compression"] != "s2" {
		c.t.Errorf("its consumers now need codec %d", codec)
	}
	set("producer")
	c.until("consumers get zstd", func() bool { return codecOfNext() == 4 })
	set("s2")
	c.until("they get that batch without it", func() bool { return w.records(fetchRequest("old", last))[0].Attrs.CompressionType() == 0 })
}

func topicsCodec(c *cluster) {
	w := c.dial(0)
	for want, name := range []string{"uncompressed", "gzip", "snappy", "lz4", "zstd"} {
		wantCode(c.t, "create", w.createTopic(name, 3, "compression.type="+name), nil)
		for given, codec := range allCodecs {
			at := w.produce(name, 0, kafka.Batch(codec, "tea", "milk")).BaseOffset
			if r := w.records(fetchRequest(name, at))[1]; int(r.Attrs.CompressionType()) != want || string(r.Value) != "milk" {
				c.t.Errorf("codec %d in a topic with %s gives %+v", given, name, r)
			}
		}
	}
}

// The records are an hour apart, the last ones lie in the future, and every fifth comes a day late.
func seekByRecordTime(c *cluster) {
	const hour = int64(time.Hour / time.Millisecond)
	w, first := c.dial(1), time.Now().UnixMilli()-40*hour
	var times []int64
	for i := range int64(48) {
		times = append(times, first+i*hour-i%5/4*24*hour)
	}
	times = append(times, times[47], first)
	wantCode(c.t, "create", w.createTopic("backfill", 3), nil)
	c.create("backfill-events", 1)
	for _, name := range []string{"backfill", "backfill-events"} {
		for some := range slices.Chunk(times, 7) {
			wantCode(c.t, "produce", w.produce(name, 0, kafka.BatchOf(allCodecs[3], eventsAt(some...)...)).ErrorCode, nil)
		}
		for millis := first - hour; millis < first+49*hour; millis += hour / 2 {
			want := slices.IndexFunc(times, func(t int64) bool { return t >= millis })
			if got := w.listOffset(name, millis); got.Offset != int64(want) || want >= 0 && got.Timestamp != times[want] {
				c.t.Fatalf("%s at hour %d: got %+v, want offset %d", name, (millis-first)/hour, got, want)
			}
		}
		highest := edited(listOffsetsOf(name, -3, 0), func(r *kmsg.ListOffsetsRequest) { r.Version = 7 })
		if got := w.ask(highest).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]; got.Offset != 47 || got.Timestamp != times[47] {
			c.t.Errorf("the highest time of %s is %+v", name, got)
		}
	}
}
