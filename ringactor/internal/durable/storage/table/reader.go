package table

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// cachedBytes is how much of a range is read through the node's cache. Short ranges are often read
// again, while a long one would push everything else out.
const cachedBytes = 64 << 10

// A chunkSize limits how much is read from a checkpoint at once. A chunk ends at whichever limit it reaches first.
type chunkSize struct{ records, bytes int }

// These are the sizes of a reader's chunks. Most callers want only the first record, and most others one page. A search
// in the checkpoint costs as much as reading dozens of records, so the chunks grow quickly. Callers that read backward
// mostly want only the last few records.
var (
	firstChunk  = chunkSize{1, 0}
	markChunk   = chunkSize{markEvery, 16 << 10}
	tailChunk   = chunkSize{10, 16 << 10}
	secondChunk = chunkSize{64, 16 << 10}
	laterChunks = chunkSize{512, 256 << 10}
)

// A reader reads the records of one table from a checkpoint, with one search for each chunk of them.
// It holds no lock between calls, because its caller may read the same checkpoint meanwhile.
type reader struct {
	course
	lower *lower

	chunk []storedRecord
	next  int  // index of the first unread record in chunk
	ended bool // no records follow this chunk
	size  chunkSize
	bytes int // read so far, in all chunks
}

type storedRecord struct{ key, value []byte }

func (r *reader) begin(start string) record {
	r.read(start, firstChunk)
	return r.record()
}

// pass advances the reader past the key k, and returns the next record. It must not be called once the records have run out.
func (r *reader) pass(k string) record {
	for r.next < len(r.chunk) && !r.isBeyond(r.chunk[r.next].key, k) {
		r.next++
	}
	switch {
	case r.next < len(r.chunk) || r.ended:
	case string(r.chunk[r.next-1].key) != k:
		r.read(r.beyond(k), markChunk)
	case r.backward && r.size.records < tailChunk.records:
		r.read(r.beyond(k), tailChunk)
	case r.size.records < secondChunk.records:
		r.read(r.beyond(k), secondChunk)
	default:
		r.read(r.beyond(k), laterChunks)
	}
	return r.record()
}

func (r *reader) isBeyond(found []byte, k string) bool {
	return r.backward && string(found) < k || !r.backward && string(found) > k
}

func (r *reader) record() record {
	if r.next == len(r.chunk) {
		return record{}
	}
	return record{string(r.chunk[r.next].key), r.chunk[r.next].value, true}
}

// read loads the next chunk of records from the checkpoint, beginning at start.
func (r *reader) read(start string, size chunkSize) {
	span := stored.Prefixed(r.lower.prefix + r.prefix)
	if r.backward {
		span.To, span.Backward = r.lower.prefix+start, true
	} else {
		span.From = r.lower.prefix + start
	}
	visit := r.lower.base.Walk
	if r.bytes >= cachedBytes {
		visit = r.lower.base.Scan
	} else {
		size.bytes = min(size.bytes, cachedBytes-r.bytes)
	}
	r.chunk, r.next, r.ended, r.size = slices.Grow(r.chunk[:0], min(size.records, secondChunk.records)), 0, true, size
	end := r.bytes + size.bytes
	visit(span, func(k, v []byte) bool {
		r.chunk = append(r.chunk, storedRecord{k[1:], v})
		r.bytes += len(k) + len(v)
		r.ended = len(r.chunk) < size.records && r.bytes < end // true only if no further record is visited
		return r.ended
	})
}
