//go:build long

package kafka

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
)

func FuzzUnpack(f *testing.F) {
	for _, p := range packings(bytes.Repeat([]byte("tea "), 100)) {
		f.Add(int16(p.codec), p.packed)
	}
	var u unpacker
	good := packings([]byte("good"))
	f.Fuzz(func(t *testing.T, codec int16, packed []byte) {
		plain, err := u.unpack(kafkabatch.Codec(codec&codecMask), packed, nil)
		if len(plain) > maxPlainBytes {
			t.Fatalf("got %d bytes", len(plain))
		}
		if err == nil && len(plain) > 0 && u.IsPortable(kafkabatch.Codec(codec&codecMask), packed, len(plain)) {
			if theirs, err := kgo.DefaultDecompressor().Decompress(packed, kgo.CompressionCodecType(codec&codecMask)); !bytes.Equal(theirs, plain) {
				t.Fatalf("a consumer gets %d of %d bytes: %v", len(theirs), len(plain), err)
			}
		}
		for _, p := range good {
			if plain, err := u.unpack(p.codec, p.packed, nil); string(plain) != "good" {
				t.Fatalf("the next client's batch gets %q and %v", plain, err)
			}
		}
	})
}
