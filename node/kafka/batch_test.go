package kafka

import (
	"bytes"
	"errors"
	"reflect"
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func TestUnpackIsBounded(t *testing.T) {
	var u unpacker
	for _, size := range []int{100, maxPlainBytes, maxPlainBytes + 1, 32 << 20} {
		plain := bytes.Repeat([]byte{'x'}, size)
		for i, p := range packings(plain) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			got, err := u.unpack(p.codec, p.packed, nil)
			runtime.ReadMemStats(&after)
			if size <= maxPlainBytes && !bytes.Equal(got, plain) || size > maxPlainBytes && !errors.Is(err, kerr.MessageTooLarge) {
				t.Errorf("packing %d of %d bytes: got %d bytes and %v", i, size, len(got), err)
			}
			if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 12<<20 {
				t.Errorf("packing %d of %d bytes has allocated %d", i, size, allocated)
			}
		}
	}
}

func TestBadBatches(t *testing.T) {
	good := Batch(nil, "a", "b")
	for name, test := range map[string]struct {
		raw  []byte
		want *kerr.Error
	}{
		"empty":             {nil, kerr.InvalidRecord},
		"cut":               {good[:len(good)-1], kerr.InvalidRecord},
		"two batches":       {bytes.Repeat(good, 2), kerr.InvalidRecord},
		"damaged":           {append(bytes.Clone(good[:len(good)-1]), 9), kerr.CorruptMessage},
		"old":               {Batch(func(b *kmsg.RecordBatch) { b.Magic = 1 }, "a"), kerr.UnsupportedForMessageFormat},
		"transactional":     {Batch(func(b *kmsg.RecordBatch) { b.Attributes = transactionalFlag }, "a"), kerr.TransactionalIDAuthorizationFailed},
		"too few records":   {Batch(func(b *kmsg.RecordBatch) { b.NumRecords = 2 }, "a"), kerr.InvalidRecord},
		"too many records":  {Batch(func(b *kmsg.RecordBatch) { b.NumRecords = 1 }, "a", "b"), kerr.InvalidRecord},
		"a billion records": {Batch(func(b *kmsg.RecordBatch) { b.NumRecords = 1e9 }, "a"), kerr.MessageTooLarge},
	} {
		b, err := parseBatch(test.raw)
		if err == nil {
			_, err = checkRecords(&b, b.Records, &recordRules{hasRecords: true})
		}
		if !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		}
	}
}

func TestCostsCoverTheStructs(t *testing.T) {
	if reflect.TypeFor[topiclog.Record]().Size() > recordCost || reflect.TypeFor[topiclog.Header]().Size() > headerCost {
		t.Error("a record or a header has grown beyond its cost")
	}
}

func TestEventsWithoutTimesGetTheLeaders(t *testing.T) {
	events := []topiclog.Event{{Time: time.UnixMilli(5)}, {Time: time.UnixMilli(5)}, {Time: time.UnixMilli(6)}, {Time: time.UnixMilli(6), ProducedAt: time.UnixMilli(1)}}
	raw, _ := encodeEvents(events, 1<<20)
	var got [][3]int64
	for len(raw) > 0 {
		var b kmsg.RecordBatch
		if err := b.ReadFrom(raw); err != nil {
			t.Fatal(err)
		}
		got, raw = append(got, [3]int64{int64(b.NumRecords), b.MaxTimestamp, int64(b.Attributes)}), raw[lengthEnd+b.Length:]
	}
	if want := [][3]int64{{2, 5, logAppendTimeFlag}, {1, 6, logAppendTimeFlag}, {1, 1, 0}}; !reflect.DeepEqual(got, want) {
		t.Errorf("the batches' counts, times and flags are %v, want %v", got, want)
	}
}

// Whatever is accepted must come out of a fetch as it went in.
func FuzzRecords(f *testing.F) {
	f.Add(Batch(nil, "a", "")[batchHeaderBytes:], uint8(2))
	f.Add(appendBatch(nil, []topiclog.Event{{Key: []byte("k"), Headers: []topiclog.Header{{Key: "h"}, {Value: []byte{}}}}})[batchHeaderBytes:], uint8(1))
	f.Fuzz(func(t *testing.T, plain []byte, count uint8) {
		_, _ = parseBatch(plain)
		s, err := checkRecords(&kmsg.RecordBatch{NumRecords: int32(count)}, plain, &recordRules{hasRecords: true})
		if err != nil || count == 0 {
			return
		}
		records := decodeRecords(plain, s)
		var events []topiclog.Event
		for _, r := range records {
			if r.ProducedAt.IsZero() {
				return
			}
			events = append(events, topiclog.Event{Offset: uint64(len(events)), Key: r.Key, Data: r.Data, Headers: r.Headers, ProducedAt: r.ProducedAt})
		}
		raw, _ := encodeEvents(events, 1<<30)
		b, err := parseBatch(raw)
		if err != nil || cap(raw) > bufferCost(len(raw)) {
			t.Fatalf("the batch has %d bytes in place of %d: %v", len(raw), cap(raw), err)
		}
		s.firstTime = b.FirstTimestamp
		if again := decodeRecords(b.Records, s); !reflect.DeepEqual(again, records) {
			t.Fatalf("got %+v, want %+v", again, records)
		}
	})
}
