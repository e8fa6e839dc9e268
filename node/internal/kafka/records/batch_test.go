package records_test

import (
	"bytes"
	"errors"
	"reflect"
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkatest"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func TestUnpackIsBounded(t *testing.T) {
	var u records.Unpacker
	for _, size := range []int{100, records.MaxPlainBytes, records.MaxPlainBytes + 1, 32 << 20} {
		plain := bytes.Repeat([]byte{'x'}, size)
		for i, p := range kafkatest.Packings(plain) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			got, err := u.Decompress(p.Codec, p.Packed, nil)
			runtime.ReadMemStats(&after)
			if size <= records.MaxPlainBytes && !bytes.Equal(got, plain) || size > records.MaxPlainBytes && !errors.Is(err, kerr.MessageTooLarge) {
				t.Errorf("packing %d of %d bytes: got %d bytes and %v", i, size, len(got), err)
			}
			if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 12<<20 {
				t.Errorf("packing %d of %d bytes has allocated %d", i, size, allocated)
			}
		}
	}
}

func TestBadBatches(t *testing.T) {
	good := kafkatest.Batch(nil, "a", "b")
	for name, test := range map[string]struct {
		raw  []byte
		want *kerr.Error
	}{
		"empty":             {nil, kerr.InvalidRecord},
		"cut":               {good[:len(good)-1], kerr.InvalidRecord},
		"two batches":       {bytes.Repeat(good, 2), kerr.InvalidRecord},
		"damaged":           {append(bytes.Clone(good[:len(good)-1]), 9), kerr.CorruptMessage},
		"old":               {kafkatest.Batch(func(b *kmsg.RecordBatch) { b.Magic = 1 }, "a"), kerr.UnsupportedForMessageFormat},
		"no producer":       {kafkatest.Batch(func(b *kmsg.RecordBatch) { b.Attributes = records.TransactionalFlag }, "a"), kerr.InvalidRecord},
		"too few records":   {kafkatest.Batch(func(b *kmsg.RecordBatch) { b.NumRecords = 2 }, "a"), kerr.InvalidRecord},
		"too many records":  {kafkatest.Batch(func(b *kmsg.RecordBatch) { b.NumRecords = 1 }, "a", "b"), kerr.InvalidRecord},
		"a billion records": {kafkatest.Batch(func(b *kmsg.RecordBatch) { b.NumRecords = 1e9 }, "a"), kerr.MessageTooLarge},
	} {
		b, err := records.ParseBatch(test.raw)
		if err == nil {
			_, err = records.Check(&b, b.Records, &records.Rules{HasRecords: true})
		}
		if !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		}
	}
}

func TestCostsCoverTheStructs(t *testing.T) {
	if reflect.TypeFor[topiclog.Record]().Size() > records.RecordCost || reflect.TypeFor[topiclog.Header]().Size() > records.HeaderCost {
		t.Error("a record or a header has grown beyond its cost")
	}
}

func TestEventsWithoutTimesGetTheLeaders(t *testing.T) {
	events := []topiclog.Event{{Time: time.UnixMilli(5)}, {Time: time.UnixMilli(5)}, {Time: time.UnixMilli(6)}, {Time: time.UnixMilli(6), ProducedAt: time.UnixMilli(1)}}
	raw, _ := records.EncodeEvents(events, 1<<20)
	var got [][3]int64
	for len(raw) > 0 {
		var b kmsg.RecordBatch
		if err := b.ReadFrom(raw); err != nil {
			t.Fatal(err)
		}
		got, raw = append(got, [3]int64{int64(b.NumRecords), b.MaxTimestamp, int64(b.Attributes)}), raw[records.LengthEnd+b.Length:]
	}
	if want := [][3]int64{{2, 5, records.LogAppendTimeFlag}, {1, 6, records.LogAppendTimeFlag}, {1, 1, 0}}; !reflect.DeepEqual(got, want) {
		t.Errorf("the batches' counts, times and flags are %v, want %v", got, want)
	}
}

// Whatever is accepted must come out of a fetch as it went in.
func FuzzRecords(f *testing.F) {
	f.Add(kafkatest.Batch(nil, "a", "")[records.BatchHeaderBytes:], uint8(2))
	f.Add(records.AppendBatch(nil, []topiclog.Event{{Key: []byte("k"), Headers: []topiclog.Header{{Key: "h"}, {Value: []byte{}}}}})[records.BatchHeaderBytes:], uint8(1))
	f.Fuzz(func(t *testing.T, plain []byte, count uint8) {
		_, _ = records.ParseBatch(plain)
		s, err := records.Check(&kmsg.RecordBatch{NumRecords: int32(count)}, plain, &records.Rules{HasRecords: true})
		if err != nil || count == 0 {
			return
		}
		decoded := records.Decode(plain, s)
		var events []topiclog.Event
		for _, r := range decoded {
			if r.ProducedAt.IsZero() {
				return
			}
			events = append(events, topiclog.Event{Offset: uint64(len(events)), Key: r.Key, Data: r.Data, Headers: r.Headers, ProducedAt: r.ProducedAt})
		}
		raw, _ := records.EncodeEvents(events, 1<<30)
		b, err := records.ParseBatch(raw)
		if err != nil || cap(raw) > buffers.Cost(len(raw)) {
			t.Fatalf("the batch has %d bytes in place of %d: %v", len(raw), cap(raw), err)
		}
		s.FirstTime = b.FirstTimestamp
		if again := records.Decode(b.Records, s); !reflect.DeepEqual(again, decoded) {
			t.Fatalf("got %+v, want %+v", again, decoded)
		}
	})
}
