package ask

import (
	"context"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// A request takes no further record beyond these limits, which leave room below those of the node.
const batchBytes, batchHeaders = 768 << 10, client.MaxRecords

// recordBatch has the records of one request, with so many bytes and headers.
type recordBatch struct {
	records        []client.NewRecord
	bytes, headers int
	// err says why the input ends after these records.
	err error
}

// batchQueue holds the next batch, which grows until it is full or somebody takes it.
type batchQueue chan recordBatch

func newBatchQueue() batchQueue { return make(batchQueue, 1) }

// add appends a record, or the error that takes its place. It waits while a full batch does, and reports false if ctx
// ends meanwhile. Only one goroutine may call it.
func (q batchQueue) add(ctx context.Context, r client.NewRecord, err error) bool {
	var b recordBatch
	select {
	case b = <-q:
	default:
	}
	size := sizeOf(r.KeyValue)
	for _, h := range r.Headers {
		size += sizeOf(h)
	}
	isFull := len(b.records) == client.MaxRecords || b.bytes+size > batchBytes || b.headers+len(r.Headers) > batchHeaders
	if isFull && len(b.records) > 0 {
		q <- b // it has just left this place
		b = recordBatch{}
	}
	b.err = err
	if err == nil {
		b.records = append(b.records, r)
		b.bytes += size
		b.headers += len(r.Headers)
	}
	select {
	case q <- b:
		return true
	case <-ctx.Done():
		return false
	}
}

func sizeOf(kv client.KeyValue) int { return len(kv.KeyBytes()) + len(kv.ValueBytes()) }
