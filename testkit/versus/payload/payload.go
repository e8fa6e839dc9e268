// Package payload makes the events that the suites for logs send.
package payload

import (
	"bytes"
	"fmt"
	"math/rand/v2"
)

// An event has EventBytes, of which the first IDBytes are left for its sender to fill in.
const EventBytes, IDBytes = 1 << 10, 8

// Orders returns events of JSON. Each is an order with random ids. S2 shrinks a batch of them about 2.7 times.
func Orders(events int) (batch []byte) {
	r := rand.New(rand.NewPCG(1, 2))
	id := func() string {
		return fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", r.Uint32(), r.IntN(1<<16), r.IntN(1<<16), r.IntN(1<<16), r.Int64N(1<<48))
	}
	pick := func(words ...string) string { return words[r.IntN(len(words))] }
	for range events {
		order := fmt.Appendf(bytes.Repeat([]byte(" "), IDBytes),
			`{"type":"order.placed","order_id":%q,"customer_id":%q,"placed_at":"2030-01-%02dT%02d:%02d:%02d.%03dZ","channel":%q,"currency":"EUR",`+
				`"shipping":{"street":"%s %d","postal_code":"%05d","city":%q,"method":%q},"payment":{"method":%q,"reference":%q},"items":[`,
			id(), id(), 1+r.IntN(28), r.IntN(24), r.IntN(60), r.IntN(60), r.IntN(1000), pick("web", "app", "store"),
			pick("Station Road", "High Street", "Church Lane", "Mill Way"), r.IntN(200), r.IntN(100_000), pick("Berlin", "Lisbon", "Vienna", "Dublin", "Ghent"),
			pick("standard", "express"), pick("card", "invoice", "wallet"), id())
		for len(order) < EventBytes-128 {
			order = fmt.Appendf(order, `{"line_id":"%016x","sku":"SKU-%06d","name":"%s %s","quantity":%d,"unit_price":%d.%02d,"tax_rate":0.19},`,
				r.Uint64(), r.IntN(1_000_000), pick("green", "black", "organic", "smoked"), pick("tea", "pepper", "honey", "salt"), 1+r.IntN(5), r.IntN(100), r.IntN(100))
		}
		order = append(order[:len(order)-1], "]}"...)
		batch = append(append(batch, order...), bytes.Repeat([]byte(" "), EventBytes-len(order))...)
	}
	return batch
}

// Random returns events that don't compress. They are the same in each call.
func Random(events int) []byte {
	batch := make([]byte, events*EventBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(batch) // it never fails
	return batch
}
