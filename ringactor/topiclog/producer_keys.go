package topiclog

import (
	"context"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/dispatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// PartitionFor returns the partition for a key: the key's XXH64 hash with seed 0, modulo the topic's number of partitions.
// That formula will never change. When the topic grows, keys move to other partitions, so a key's newer events can be
// read before its older ones.
//
// It returns at once, so an actor may call it. Errors: [partition.ErrUnavailable] if this node doesn't know the topic. That
// also happens for a moment after a call to create it, which [Producer.Produce] waits out.
func (p *Producer) PartitionFor(key []byte) (uint32, error) {
	if err := p.client.ready(); err != nil {
		return 0, err
	}
	count := p.partitionCount()
	if count == 0 {
		return 0, fmt.Errorf("%w: topic %.249q doesn't exist, or this node hasn't heard of it yet", partition.ErrUnavailable, p.topic)
	}
	return partitionOfKey(key, count), nil
}

// partitionOfKey is a format: the order of stored events depends on it.
func partitionOfKey(key []byte, count uint32) uint32 {
	return uint32(xxhash.Sum64(key) % uint64(count))
}

// partitionCount returns 0 if the node doesn't know the topic.
func (p *Producer) partitionCount() uint32 {
	t, _ := p.client.node.View.Partition(p.topic, 0)
	return t.GetPartitions()
}

// awaitPartitionCount asks the metadata's majority about a topic that the node doesn't know.
func (p *Producer) awaitPartitionCount(ctx context.Context) (count uint32, err error) {
	_, err = p.client.callFor(ctx, p.topic, 0).repeat(ctx, func() (*logpb.Answer, error) {
		count = p.partitionCount()
		if count == 0 {
			return nil, dispatch.ErrMustRefresh
		}
		return nil, nil
	})
	return count, err
}
