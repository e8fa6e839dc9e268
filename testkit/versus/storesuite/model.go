package storesuite

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
)

const (
	// A record has 1 KiB: its counter and its data.
	counterBytes = 8
	dataBytes    = 1024 - counterBytes
	// An update replaces the first patchBytes of the data. They begin with the update's stamp, which
	// numbers the updates of a key in the order in which they were sent.
	patchBytes = 100
	stampBytes = 8

	noiseBytes = 1 << 20
)

// record is what a system stores for a key.
type record struct {
	counter int64
	data    []byte
}

// model knows what each key may hold. It computes the data, so it needs little memory.
type model struct {
	keys  []keyModel // in the order of their names
	noise []byte     // random bytes, from which all data is cut, so that none can be compressed
}

type keyModel struct {
	id [12]byte // no string, which the client's garbage collector would have to follow

	mu      sync.Mutex
	sent    int64 // updates
	answers int64
	sum     int64 // of the counters in the answers
	highest int64 // of those counters
	stamp   int64 // of the update that got the highest counter
}

func newModel(keys int) *model {
	m := &model{keys: make([]keyModel, keys), noise: make([]byte, noiseBytes+dataBytes)}
	_, _ = rand.NewChaCha8([32]byte{}).Read(m.noise) // it never fails
	for i := range m.keys {
		copy(m.keys[i].id[:], fmt.Sprintf("key%09d", i))
	}
	return m
}

// noiseOf returns dataBytes that depend on a key and a stamp.
func (m *model) noiseOf(i int, stamp int64) []byte {
	return m.noise[(int64(i)*1009+stamp*104729)%noiseBytes:][:dataBytes]
}

// patch returns what an update writes.
func (m *model) patch(i int, stamp int64) []byte {
	patch := binary.BigEndian.AppendUint64(make([]byte, 0, patchBytes), uint64(stamp)) //nolint:gosec // not negative
	return append(patch, m.noiseOf(i, stamp)[stampBytes:patchBytes]...)
}

// initial returns the data that a key is loaded with.
func (m *model) initial(i int) []byte { return append(m.patch(i, 0), m.noiseOf(i, 0)[patchBytes:]...) }

// updates returns how many have been answered.
func (m *model) updates() (n int) {
	for i := range m.keys {
		n += int(m.keys[i].answered())
	}
	return n
}

func (k *keyModel) name() string { return string(k.id[:]) }

// answered returns the highest counter that an update has returned. No later call may see a lower one.
func (k *keyModel) answered() int64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.highest
}

// beginUpdate returns the stamp of a new update, and the lowest counter that it may return.
func (k *keyModel) beginUpdate() (stamp, atLeast int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.sent++
	return k.sent, k.highest + 1
}

// endUpdate checks the answer of an update. Whenever all n updates of the key have been answered,
// their counters must add up to 1 + … + n, which they don't if an update was lost or repeated.
func (k *keyModel) endUpdate(stamp, atLeast, counter int64) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if counter < atLeast || counter > k.sent || counter == k.highest {
		return fmt.Errorf("an update of %s has returned %d, want a new counter from %d to %d", k.name(), counter, atLeast, k.sent)
	}
	if counter > k.highest {
		k.highest, k.stamp = counter, stamp
	}
	k.answers++
	k.sum += counter
	if n := k.sent; k.answers == n && k.sum != n*(n+1)/2 {
		return fmt.Errorf("the %d updates of %s have not each returned another counter", n, k.name())
	}
	return nil
}

// check checks a record that was read. atLeast is what answered returned before the read.
func (m *model) check(i int, atLeast int64, r record) error {
	k := &m.keys[i]
	k.mu.Lock()
	defer k.mu.Unlock()
	if r.counter < atLeast || r.counter > k.sent || len(r.data) != dataBytes {
		return fmt.Errorf("%s has the counter %d and %d bytes, want %d to %d and %d bytes", k.name(), r.counter, len(r.data), atLeast, k.sent, dataBytes)
	}
	stamp := int64(binary.BigEndian.Uint64(r.data)) //nolint:gosec // checked next
	if stamp < 0 || stamp > k.sent || r.counter == k.highest && stamp != k.stamp {
		return fmt.Errorf("%s has the counter %d with the data of another update, number %d", k.name(), r.counter, stamp)
	}
	if !bytes.Equal(r.data[stampBytes:patchBytes], m.noiseOf(i, stamp)[stampBytes:patchBytes]) || !bytes.Equal(r.data[patchBytes:], m.noiseOf(i, 0)[patchBytes:]) {
		return fmt.Errorf("%s has data that was never written", k.name())
	}
	return nil
}

// zipf picks keys as YCSB does: the key of rank n is picked in proportion to 1/n^0.99, and the
// popular keys are scattered among the others. math/rand needs an exponent above 1.
type zipf struct {
	sums []float64 // of the weights up to each rank
	keys []int     // by rank
}

func newZipf(keys int) zipf {
	z, sum := zipf{sums: make([]float64, keys), keys: rand.New(rand.NewPCG(1, 1)).Perm(keys)}, 0.0 //nolint:gosec // the same in each round
	for rank := range z.sums {
		sum += math.Pow(float64(rank+1), -0.99)
		z.sums[rank] = sum
	}
	return z
}

// pick returns the key for a random number from 0 to 1.
func (z zipf) pick(random float64) int {
	rank, _ := slices.BinarySearch(z.sums, random*z.sums[len(z.sums)-1])
	return z.keys[rank]
}
