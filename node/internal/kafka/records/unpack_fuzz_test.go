//go:build long

package records_test

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkatest"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
)

func FuzzUnpack(f *testing.F) {
	for _, p := range kafkatest.Packings(bytes.Repeat([]byte("tea "), 100)) {
		f.Add(int16(p.Codec), p.Packed)
	}
	var u records.Unpacker
	good := kafkatest.Packings([]byte("good"))
	f.Fuzz(func(t *testing.T, codec int16, packed []byte) {
		plain, err := u.Decompress(kafkabatch.Codec(codec&records.CodecMask), packed, nil)
		if len(plain) > records.MaxPlainBytes {
			t.Fatalf("got %d bytes", len(plain))
		}
		if err == nil && len(plain) > 0 && u.IsPortable(kafkabatch.Codec(codec&records.CodecMask), packed, len(plain)) {
			if theirs, err := kgo.DefaultDecompressor().Decompress(packed, kgo.CompressionCodecType(codec&records.CodecMask)); !bytes.Equal(theirs, plain) {
				t.Fatalf("a consumer gets %d of %d bytes: %v", len(theirs), len(plain), err)
			}
		}
		for _, p := range good {
			if plain, err := u.Decompress(p.Codec, p.Packed, nil); string(plain) != "good" {
				t.Fatalf("the next client's batch gets %q and %v", plain, err)
			}
		}
	})
}
