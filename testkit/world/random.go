package world

import (
	"crypto/rand"
	"hash/fnv"
	"io"
	rand2 "math/rand/v2"
	"sync"
	"time"
)

// SeededRand returns the generator of random numbers with a name. Each part of the world has its own, so what one part draws never changes what another part draws.
func (w *World) SeededRand(name string) *rand2.Rand { return SeededRand(w.config.Seed, name) }

// SeededRand returns the generator of that name in worlds of a seed.
func SeededRand(seed uint64, name string) *rand2.Rand {
	h := fnv.New64a()
	_, _ = h.Write([]byte(name))
	return rand2.New(rand2.NewPCG(seed, h.Sum64()))
}

// Dist is a distribution of times: Min plus an exponential tail with the mean Tail, at most Max.
type Dist struct{ Min, Tail, Max time.Duration }

// Draw returns a random time from the distribution.
func (d Dist) Draw(r *rand2.Rand) time.Duration {
	v := d.Min
	if d.Tail > 0 {
		v += time.Duration(r.ExpFloat64() * float64(d.Tail))
	}
	if d.Max > 0 {
		v = min(v, d.Max)
	}
	return v
}

// Package etcd raft draws its election timeouts from crypto/rand.Reader. So that worlds
// can run side by side, that reader finds out by the goroutine which world asks.
func init() { rand.Reader = crypto }

var crypto = &cryptoReader{outside: rand.Reader, worlds: make(map[uint64]*rand2.ChaCha8)}

type cryptoReader struct {
	outside io.Reader // for who runs in no world
	mu      sync.Mutex
	worlds  map[uint64]*rand2.ChaCha8 // by goroutine
}

// Read returns the world's own numbers, or true randomness outside of worlds.
func (r *cryptoReader) Read(b []byte) (int, error) {
	if own := r.own(); own != nil {
		return own.Read(b)
	}
	return r.outside.Read(b)
}

func (r *cryptoReader) own() *rand2.ChaCha8 {
	id := goroutineID()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.worlds[id]
}

// set changes the generator of the calling goroutine, and returns the earlier one.
func (r *cryptoReader) set(next *rand2.ChaCha8) (before *rand2.ChaCha8) {
	id := goroutineID()
	r.mu.Lock()
	defer r.mu.Unlock()
	before = r.worlds[id]
	if r.worlds[id] = next; next == nil {
		delete(r.worlds, id)
	}
	return before
}

// WithSeededCrypto calls f while what the calling goroutine reads from crypto/rand.Reader follows from a seed.
func WithSeededCrypto(seed uint64, f func()) {
	var key [32]byte
	for i := range 8 {
		key[i] = byte(seed >> (8 * i))
	}
	before := crypto.set(rand2.NewChaCha8(key))
	defer crypto.set(before)
	f()
}
