package logstatus

import (
	"cmp"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/disk/room"
)

// Size is what one log takes on its disk.
type Size struct {
	Topic     string
	Partition uint32
	Bytes     int64
}

// Attach connects the partition manager of a node that has a disk for logs, and returns the node's registry. The node
// watches its disks from then on, even without a replica. partitions returns how many partitions a topic has, on any goroutine.
func Attach(system *actor.ActorSystem, partitions func(topic string) int) *Registry {
	r := system.Extensions.Get(extensionID).(*Registry)
	r.first()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.partitions = partitions
	return r
}

// HasAll reports whether the node is known to have a replica of each of a topic's partitions.
func (r *Registry) HasAll(t Totals) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.partitions != nil && r.partitions(t.Topic) == t.Replicas
}

// SizesOn returns the logs on a disk, the largest first.
func (r *Registry) SizesOn(disk *room.Disk) (sizes []Size) {
	for _, t := range r.Topics() {
		if t.Disk != disk {
			continue
		}
		replicas := r.Replicas(t.Topic, t.TopicID)
		for i := range replicas {
			sizes = append(sizes, Size{t.Topic, replicas[i].Partition, max(replicas[i].Bytes, 0)})
		}
	}
	slices.SortStableFunc(sizes, func(a, b Size) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return sizes
}
