package topiclog

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/dispatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// KeyHash says how a producer finds the partition of a key. The formulas will never change, because the order of stored
// events depends on them.
//
// A topic gets its hash when it is created, and keeps it. A new topic with records has Murmur2, and shows that in its
// setting log.key_hash. Any other has XXH64.
type KeyHash uint8

const (
	// XXH64 is the key's XXH64 hash with seed 0, modulo the topic's number of partitions.
	XXH64 KeyHash = iota
	// Murmur2 chooses the partition that Kafka's Java client does: the lower 31 bits of the key's 32-bit MurmurHash2 with
	// seed 0x9747b28c, modulo the topic's number of partitions.
	Murmur2
)

func (h KeyHash) partitionOf(key []byte, count uint32) uint32 {
	if h == Murmur2 {
		return (murmur2(key) & math.MaxInt32) % count
	}
	return uint32(xxhash.Sum64(key) % uint64(count))
}

func murmur2(key []byte) uint32 {
	const seed, multiplier = 0x9747b28c, 0x5bd1e995
	hash := seed ^ uint32(len(key))
	for ; len(key) >= 4; key = key[4:] {
		word := binary.LittleEndian.Uint32(key) * multiplier
		word = (word ^ word>>24) * multiplier
		hash = hash*multiplier ^ word
	}
	if len(key) > 0 {
		var tail [4]byte
		copy(tail[:], key)
		hash = (hash ^ binary.LittleEndian.Uint32(tail[:])) * multiplier
	}
	hash = (hash ^ hash>>13) * multiplier
	return hash ^ hash>>15
}

// PartitionFor returns the partition for a key, by the topic's [KeyHash]. When the topic grows, keys move to other
// partitions, so a key's newer events can be read before its older ones.
//
// It returns at once, so an actor may call it. Errors: [partition.ErrUnavailable] if this node doesn't know the topic. That
// also happens for a moment after a call to create it, which [Producer.Produce] waits out.
func (p *Producer) PartitionFor(key []byte) (uint32, error) {
	if err := p.client.ready(); err != nil {
		return 0, err
	}
	keys := p.keyMap()
	if keys.count == 0 {
		return 0, fmt.Errorf("%w: topic %.249q doesn't exist, or this node hasn't heard of it yet", partition.ErrUnavailable, p.topic)
	}
	return keys.hash.partitionOf(key, keys.count), nil
}

// keyMap is what decides the partition of a key. count is 0 if the node doesn't know the topic.
type keyMap struct {
	hash  KeyHash
	count uint32
}

func (p *Producer) keyMap() keyMap {
	t, _ := p.client.node.View.Partition(p.topic, 0)
	keys := keyMap{hash: XXH64, count: t.GetPartitions()}
	switch {
	case p.hash != nil:
		keys.hash = *p.hash
	case logsettings.KeyHashOf(t.GetId()) == logsettings.Murmur2:
		keys.hash = Murmur2
	}
	return keys
}

// awaitTopic returns the topic's map of keys and its form. It asks the metadata's majority about a topic that the
// node doesn't know.
func (p *Producer) awaitTopic(ctx context.Context) (keys keyMap, f form, err error) {
	_, err = p.client.callFor(ctx, p.topic, 0).repeat(ctx, func() (*logpb.Answer, error) {
		keys = p.keyMap()
		f = p.client.formOf(p.topic)
		if keys.count == 0 || f == formUnknown {
			return nil, dispatch.ErrMustRefresh
		}
		return nil, nil
	})
	return keys, f, err
}
