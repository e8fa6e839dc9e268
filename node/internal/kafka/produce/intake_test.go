package produce

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/budget"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkatest"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
)

func handlersWithoutNode() *Handlers {
	return &Handlers{Batches: budget.NewPool("batches", budget.Batches, actors.NoMetrics), Unpackers: records.NewUnpackers()}
}

// takeBatch puts a batch into an append, as a request does once the client's role and the partition are checked.
func (h *Handlers) takeBatch(ctx context.Context, a *pendingAppend, t *cluster.Topic, raw []byte) error {
	header, err := records.ParseBatch(raw)
	if err != nil {
		return err
	}
	return (&intake{Handlers: h, ctx: ctx, append: a, topic: t, header: &header, raw: raw}).run()
}

// A batch that is stored as it came must be readable for every consumer. Any other that we can read becomes events.
func TestOnlyOrdinaryBatchesAreKept(t *testing.T) {
	values := []string{strings.Repeat("tea and milk ", 20_000), "a\x00\x00\x00\x00"}
	packed := func(codec kafkabatch.Codec, pack func(plain []byte) []byte) func(*kmsg.RecordBatch) {
		return func(b *kmsg.RecordBatch) { b.Attributes, b.Records = int16(codec), pack(b.Records) }
	}
	inHalves := func(packing int) func([]byte) []byte {
		return func(plain []byte) []byte {
			return slices.Concat(kafkatest.Packings(plain[:100])[packing].Packed, kafkatest.Packings(plain[100:])[packing].Packed)
		}
	}
	h := handlersWithoutNode()
	take := func(name string, edit func(*kmsg.RecordBatch)) *pendingAppend {
		a := &pendingAppend{}
		if err := h.takeBatch(t.Context(), a, &cluster.Topic{Rules: records.Rules{HasRecords: true}, KeepsBatches: true}, kafkatest.Batch(edit, values...)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		return a
	}
	for i, p := range kafkatest.Packings(nil) {
		if a := take("an ordinary batch", packed(p.Codec, func(plain []byte) []byte { return kafkatest.Packings(plain)[i].Packed })); len(a.kept) != 1 {
			t.Errorf("packing %d isn't kept", i)
		}
	}
	if a := take("no highest time", func(b *kmsg.RecordBatch) { b.MaxTimestamp = -1 }); len(a.kept) != 1 || !bytes.Equal(a.kept[0].Batch, kafkatest.Batch(nil, values...)) {
		t.Error("a missing highest time isn't filled in")
	}
	const lastRecordBytes = 12
	inLastRecord := func(at int, value byte) func(*kmsg.RecordBatch) {
		return func(b *kmsg.RecordBatch) { b.Records[len(b.Records)-lastRecordBytes+at] = value }
	}
	for name, edit := range map[string]func(*kmsg.RecordBatch){
		"attributes in a record": inLastRecord(1, 1),
		"a wrong offset":         inLastRecord(3, 10),
		"a length of -2":         inLastRecord(4, 3),
		"a wrong last offset":    func(b *kmsg.RecordBatch) { b.LastOffsetDelta = 7 },
		"no time":                func(b *kmsg.RecordBatch) { b.FirstTimestamp = -1 },
		"the broker's flag":      func(b *kmsg.RecordBatch) { b.Attributes = records.LogAppendTimeFlag },
		"two members of gzip":    packed(kafkabatch.Gzip, inHalves(0)),
		"two frames of zstd":     packed(kafkabatch.Zstd, inHalves(5)),
		"S2 for Snappy":          packed(kafkabatch.Snappy, func(plain []byte) []byte { return s2.Encode(nil, plain) }), //nolint:staticcheck // a client can send this form, deprecated or not
		"a huge window of zstd": packed(kafkabatch.Zstd, func(plain []byte) []byte {
			var out bytes.Buffer
			w, _ := zstd.NewWriter(&out)
			w.Write(plain)
			w.Close()
			out.Bytes()[5] = 18 << 3 // 256 MiB
			return out.Bytes()
		}),
		"a skippable frame of LZ4": packed(kafkabatch.LZ4, func(plain []byte) []byte {
			return slices.Concat([]byte("\x50\x2a\x4d\x18\x00\x00\x00\x00"), kafkatest.Packings(plain)[1].Packed)
		}),
		"a block of LZ4 that ends in a match": packed(kafkabatch.LZ4, func(plain []byte) []byte {
			var out bytes.Buffer
			w := lz4.NewWriter(&out)
			w.Apply(lz4.ChecksumOption(false))
			w.Write(plain[:len(plain)-5])
			w.Flush()
			fiveZeros := []byte{0x10, 0, 1, 0, 0}
			return slices.Concat(binary.LittleEndian.AppendUint32(out.Bytes(), uint32(len(fiveZeros))), fiveZeros, make([]byte, 4))
		}),
	} {
		if a := take(name, edit); len(a.kept) > 0 || len(a.records) != 2 || string(a.records[1].Data) != values[1] {
			t.Errorf("%s: %d batches are kept, and %d records decoded", name, len(a.kept), len(a.records))
		}
	}
}
