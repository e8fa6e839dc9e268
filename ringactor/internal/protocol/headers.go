package protocol

import (
	"maps"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
)

// MaxHeaderBytes limits the [Headers] of a message to an ordinary actor, and those of its answer.
const MaxHeaderBytes = 64 << 10

// headerOverhead is what a name or a value costs in memory beside its bytes.
const headerOverhead = 24

// Headers are those of a protoactor message as they travel: names and values in turns, sorted by name. They are bytes, because
// protobuf refuses strings that aren't UTF-8.
type Headers [][]byte

// PackHeaders copies the headers of a message. It returns nil if there are none.
func PackHeaders(header actor.ReadonlyMessageHeader) (packed Headers) {
	if header == nil || header.Length() == 0 {
		return nil
	}
	all := header.ToMap()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		packed = append(packed, []byte(name), []byte(all[name]))
	}
	return packed
}

// Bytes returns the size that counts towards the limits.
func (h Headers) Bytes() (size int) {
	for _, text := range h {
		size += len(text) + headerOverhead
	}
	return size
}

// AddTo puts the headers into an envelope.
func (h Headers) AddTo(e *actor.MessageEnvelope) {
	for ; len(h) >= 2; h = h[2:] {
		e.SetHeader(string(h[0]), string(h[1]))
	}
}
