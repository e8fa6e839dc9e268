package logpb_test

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

func FuzzUnpack(f *testing.F) {
	f.Add(uint32(2), []byte("\x03tea\x00"))
	f.Add(uint32(1), []byte("\x04tea"))
	f.Add(uint32(1), []byte("\x02tea"))
	f.Add(uint32(1<<32-1), []byte("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"))
	f.Fuzz(func(t *testing.T, count uint32, events []byte) {
		batch, err := (&logpb.Batch{Epoch: 1, Offset: 2, Time: 3, Writer: 4, Sequence: 5, Count: count, Events: events}).Unpack()
		if err != nil {
			return
		}
		packed := logpb.Pack(&batch)
		if again, err := packed.Unpack(); err != nil || !reflect.DeepEqual(again, batch) || packed.Count != count || len(packed.Events) > len(events) {
			t.Fatalf("%d events in %q are %+v, and then %+v; error %v", count, events, batch, again, err)
		}
	})
}

// FuzzCompressed checks that a leader accepts just the bodies that a reader can unpack, and that these keep the limits.
func FuzzCompressed(f *testing.F) {
	f.Add(uint32(2), logpb.Encode([][]byte{make([]byte, 1000), []byte("tea")}, true).Events)
	for _, size := range []int{storage.MaxBytes, storage.MaxBytes + 1, kafkabatch.MaxEventBytes + 1} {
		f.Add(uint32(2), logpb.Encode([][]byte{make([]byte, size), nil}, true).Events)
	}
	f.Add(uint32(1), []byte("\xff\xff\xff\xff\x0f"))
	records := (&kmsg.Record{Length: 12, Value: []byte("tea"), Headers: []kmsg.Header{{Key: "h"}}}).AppendTo(nil)
	raw := (&kmsg.RecordBatch{Length: int32(49 + len(records)), Magic: 2, NumRecords: 1, Records: records}).AppendTo(nil)
	for _, count := range []int{1, 10} { // ten are compressed
		f.Add(uint32(count), logpb.WrapKafka(slices.Repeat([]kafkabatch.Checked{{Batch: raw, EventBytes: len(raw)}}, count)).Events)
	}
	f.Fuzz(func(t *testing.T, count uint32, body []byte) {
		packed := &logpb.Batch{Count: count, Events: body, Compressed: true}
		batch, err := packed.Unpack()
		if checked := packed.Check(); (checked == nil) != (err == nil) {
			t.Fatalf("Check says %v, and Unpack %v", checked, err)
		}
		size := len(bytes.Join(batch.Events, nil))
		if err == nil && !packed.IsKafka() && packed.IsLarge() != (size > storage.MaxBytes || count > storage.MaxEvents) {
			t.Fatalf("%d events with %d bytes count as large: %t", count, size, packed.IsLarge())
		}
		if err == nil && (size > min(kafkabatch.MaxEventBytes, packed.Weight()) || len(batch.Events) != int(count)) {
			t.Fatalf("%d events with the weight %d have %d bytes", count, packed.Weight(), size)
		}
	})
}
