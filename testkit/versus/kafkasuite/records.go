package kafkasuite

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/hupe1980/rivven-cluster/testkit/versus/payload"
)

const (
	// corpusEvents is so large that no value occurs twice in a batch, which would flatter the codecs.
	corpusEvents     = 1 << 14
	keysPerPartition = 1000
)

var (
	orders      = sync.OnceValue(func() []byte { return payload.Orders(corpusEvents) })
	randomBytes = sync.OnceValue(func() []byte { return payload.Random(corpusEvents) })
)

// A place is where a record belongs. It determines the record's content, so a reader can check every byte.
type place struct {
	partition int32
	offset    int64
}

func placeOf(r *kgo.Record) place { return place{r.Partition, r.Offset} }

// id is the beginning of the record's value.
func (p place) id() uint64 { return uint64(p.partition)<<40 | uint64(p.offset) }

// body is the rest of the record's value.
func (w *workload) body(p place) []byte {
	corpus := orders
	if w.isRandom {
		corpus = randomBytes
	}
	event := corpus()[(p.offset+int64(p.partition)*fullBatch)%corpusEvents*payload.EventBytes:]
	if w.isSmall {
		return event[payload.IDBytes:smallBytes]
	}
	return event[payload.IDBytes:payload.EventBytes]
}

func (w *workload) key(p place) []byte {
	if !w.isKeyed {
		return nil
	}
	return strconv.AppendInt([]byte("customer-"), int64(p.partition)*keysPerPartition+p.offset%keysPerPartition, 10)
}

func (w *workload) record(p place) *kgo.Record {
	body := w.body(p)
	value := binary.BigEndian.AppendUint64(make([]byte, 0, payload.IDBytes+len(body)), p.id())
	return &kgo.Record{Partition: p.partition, Key: w.key(p), Value: append(value, body...)}
}

func belongsAt(r *kgo.Record, p place) bool {
	return len(r.Value) >= payload.IDBytes && binary.BigEndian.Uint64(r.Value) == p.id()
}

// checkPlace fails if a record was acknowledged or read at another offset than its order demands.
func checkPlace(r *kgo.Record) error {
	if !belongsAt(r, placeOf(r)) {
		return fmt.Errorf("offset %d of partition %d has the record %.8x, which belongs elsewhere", r.Offset, r.Partition, r.Value)
	}
	return nil
}

// checkNext checks a record that was read, and advances next, which has the reader's offset in each partition.
func (w *workload) checkNext(r *kgo.Record, next []int64) error {
	if r.Offset != next[r.Partition] {
		return fmt.Errorf("partition %d goes on with offset %d, want %d", r.Partition, r.Offset, next[r.Partition])
	}
	if err := checkPlace(r); err != nil {
		return err
	}
	if !bytes.Equal(r.Value[payload.IDBytes:], w.body(placeOf(r))) || !bytes.Equal(r.Key, w.key(placeOf(r))) {
		return fmt.Errorf("the record at offset %d of partition %d has changed", r.Offset, r.Partition)
	}
	next[r.Partition]++
	return nil
}
