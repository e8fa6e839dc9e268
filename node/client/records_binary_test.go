package client_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

func pageWithAllFields() *client.RecordPage {
	at := time.UnixMilli(1_700_000_000_123).UTC()
	return &client.RecordPage{
		Records: []client.Record{
			{
				Partition: 3, Offset: 1 << 40, Time: at, ProducedAt: time.UnixMilli(-1).UTC(),
				KeyValue:  client.NewKeyValue([]byte("tea"), nil),
				Headers:   []client.KeyValue{client.NewKeyValue([]byte{}, []byte{0xff}), client.NewKeyValue([]byte("h"), nil)},
				Tombstone: true, Transaction: client.FateOpen, ValueSize: 5000, Cut: true,
			},
			{Time: at, KeyValue: client.NewKeyValue([]byte{0}, []byte{})},
			{Time: time.Unix(0, 0).UTC()},
		},
		Next: "cursor", Total: 9, Remaining: 6, ScannedBytes: 70,
		Skipped: []client.SkippedRecords{{Partition: 1, From: 2, To: 3, Why: "they have expired"}},
	}
}

func TestBinaryPageKeepsAllFields(t *testing.T) {
	page, decoded := pageWithAllFields(), &client.RecordPage{}
	for field, value := range reflect.ValueOf(page.Records[0]).Fields() {
		if value.IsZero() {
			t.Errorf("set the field %s in this test, and encode it", field.Name)
		}
	}
	data, err := page.AppendBinary(nil)
	if err == nil {
		err = decoded.UnmarshalBinary(data)
	}
	if err != nil || !reflect.DeepEqual(page, decoded) {
		t.Errorf("%+v has become %+v: %v", page, decoded, err)
	}
	for size := range data {
		if decoded.UnmarshalBinary(data[:size]) == nil {
			t.Errorf("%d of %d bytes pass for a page", size, len(data))
		}
	}
}

func FuzzBinaryPage(f *testing.F) {
	seed, _ := pageWithAllFields().AppendBinary(nil)
	f.Add(seed)
	f.Fuzz(func(t *testing.T, data []byte) {
		var page, again client.RecordPage
		if page.UnmarshalBinary(data) != nil {
			return
		}
		encoded, err := page.AppendBinary(nil)
		if err != nil || again.UnmarshalBinary(encoded) != nil || len(again.Records) != len(page.Records) {
			t.Errorf("%+v has become %+v: %v", page, again, err)
		}
	})
}
