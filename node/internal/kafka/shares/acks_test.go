package shares

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func FuzzParseAcks(f *testing.F) {
	f.Add(int64(3), int64(5), []byte{1, 1, 2}, int64(6), int64(1<<62), []byte{3}, false)
	f.Add(int64(0), int64(1<<63-1), []byte{4}, int64(0), int64(-1), []byte{}, true)
	f.Fuzz(func(t *testing.T, first, last int64, types []byte, nextFirst, nextLast int64, nextTypes []byte, mayRenew bool) {
		batchOf := func(first, last int64, types []byte) ackBatch {
			b := ackBatch{FirstOffset: first, LastOffset: last}
			for _, ackType := range types {
				b.AcknowledgeTypes = append(b.AcknowledgeTypes, int8(ackType))
			}
			return b
		}
		acks, err := parseAcks([]ackBatch{batchOf(first, last, types), batchOf(nextFirst, nextLast, nextTypes)}, mayRenew)
		if err != nil {
			if !errors.Is(err, kerr.InvalidRequest) {
				t.Fatal(err)
			}
			return
		}
		var end, count uint64
		for _, a := range acks {
			if a.From < end || a.To <= a.From {
				t.Fatalf("the result is %v", acks)
			}
			end = a.To
			count += a.To - a.From
		}
		if count != uint64(last-first)+uint64(nextLast-nextFirst)+2 {
			t.Errorf("%v has %d offsets", acks, count)
		}
	})
}
