package logpb_test

import (
	"reflect"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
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
