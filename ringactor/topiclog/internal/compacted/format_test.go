package compacted

import (
	"bytes"
	"encoding/hex"
	"math"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// The first record has the producer's time 4, the key "k" and the value "v". The second is a tombstone.
var goldenRecords = []Record{{2, 3, 20, []byte("\xb3\x08\x01kv")}, {7, 5, 19, []byte("\xba\x01t")}}

func goldenEvents() []*Hidden {
	carrier := FirstCarrier(10)
	for _, r := range goldenRecords {
		carrier.Add(r)
	}
	carrier.Epoch, carrier.At, carrier.Visible = 5, 11, 8
	carrier.last = Record{}
	past := Past{DedupedBelow: 8, PreviouslyDedupedBelow: 3, PreviouslyDedupedMs: 21, Ends: []topic.Position{{Epoch: 3, Offset: 4}}, EndsSince: 2, Losses: []Loss{{4, 6, 300}}}
	return []*Hidden{
		{Kind: Opening, Epoch: 5, At: 9, Visible: 8, Past: past},
		carrier,
		{Kind: Closing, Epoch: 6, At: 12, Visible: 8, Horizon: 10},
		{Kind: Waiver, Epoch: 7, At: 13, Visible: 8, Horizon: 10},
	}
}

func goldenEventsOfVersion2() []*Hidden {
	opening := goldenEvents()[0]
	opening.Extension = Extension{Floor: 2, Retention: Retention{MaxAgeMs: 60_000, MaxBytes: 1024}, Codec: 4}
	checkpoint := &Checkpoint{
		Records: 1, Bytes: 2, ClosedMs: 3, Policy: 4, ScannedEnd: 5, ScannedMs: 6, CleanEnd: 7, CleanBytes: 8, ScannedBytes: 9,
		RemovableMs: 10, ExpiresMs: math.MaxInt64, AllowedRecords: -1, AllowedBytes: 11,
	}
	return []*Hidden{opening, {Kind: Closing, Epoch: 6, At: 12, Visible: 8, Horizon: 10, Checkpoint: checkpoint}}
}

// The files are stored data, so they are never written again.
func TestGoldenEvents(t *testing.T) {
	checkGolden(t, "testdata/events-1.hex", goldenEvents())
	checkGolden(t, "testdata/events-2.hex", goldenEventsOfVersion2())
}

func checkGolden(t *testing.T, file string, events []*Hidden) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range events {
		stored, _ := hex.DecodeString(strings.Fields(string(text))[i])
		got := Parse(stored)
		if !reflect.DeepEqual(got, want) || !bytes.Equal(want.Encode(), stored) {
			t.Fatalf("%x is read as %+v, and %+v is written as %x", stored, got, want, want.Encode())
		}
		if records, err := got.Records(); got.Kind == Carrier && !reflect.DeepEqual(records, goldenRecords) {
			t.Errorf("the carrier has %+v: %v", records, err)
		}
	}
}

func TestLargestRecordFitsIntoACarrier(t *testing.T) {
	const most = math.MaxUint64
	h := &Hidden{Kind: Carrier, Epoch: most, At: most, Visible: most, Horizon: most, From: most}
	h.Add(Record{most - 1, most, math.MaxInt64, make([]byte, MaxRecord)})
	if size := len(h.Encode()); size > storage.MaxBytes {
		t.Errorf("the carrier has %d bytes", size)
	}
}

func FuzzHidden(f *testing.F) {
	for _, h := range append(goldenEvents(), goldenEventsOfVersion2()...) {
		f.Add(h.Encode())
	}
	f.Fuzz(func(t *testing.T, event []byte) {
		h := Parse(event)
		if h == nil {
			return
		}
		if again := Parse(h.Encode()); !reflect.DeepEqual(again, h) {
			t.Fatalf("%+v has become %+v", h, again)
		}
		records, _ := h.Records()
		next := h.From
		for _, r := range records {
			if r.Offset < next || r.Offset >= h.Horizon {
				t.Fatalf("offset %d follows %d in %+v", r.Offset, next, h)
			}
			next = r.Offset + 1
		}
	})
}
