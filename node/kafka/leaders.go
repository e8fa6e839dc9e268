package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func (h *discoveryHandlers) topicMetadata(view *brokerView, name string, d topic.Description) kmsg.MetadataResponseTopic {
	t := kmsg.NewMetadataResponseTopic()
	t.Topic, t.TopicID = &name, uuidOf(d.ID)
	t.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(d.Partitions))
	for i, p := range d.Partitions {
		t.Partitions[i] = partitionMetadata(view, p, d.ReplicationFactor, h.topics.isOffline(h.brokers.current(), p.Key))
	}
	return t
}

// partitionMetadata names another broker as the leader if the true one takes no clients, because any node serves any partition.
// Behind one address, the only broker takes the place of the best replica, and the other replicas keep their ids.
func partitionMetadata(v *brokerView, p topic.Partition, factor int, isOffline bool) kmsg.MetadataResponseTopicPartition {
	out := kmsg.MetadataResponseTopicPartition{Partition: int32(p.Key.Partition), LeaderEpoch: noEpoch}
	ranked := rankReplicas(p)
	// The cluster moves replicas by itself, and tools would take the additional copy of a move for a changed replication factor.
	ranked = ranked[:min(len(ranked), factor)]
	replicas := ranked
	if !v.isShared {
		replicas = slices.DeleteFunc(slices.Clone(p.Replicas), func(node uint64) bool { return !slices.Contains(ranked, node) })
	}
	for i, node := range replicas {
		id := brokerID(node)
		if v.isShared && i == 0 && !isOffline {
			id = sharedID
		} else if !v.isRunning(node) {
			out.OfflineReplicas = append(out.OfflineReplicas, id)
		}
		out.Replicas = append(out.Replicas, id)
		if slices.Contains(p.InSync, node) && v.isRunning(node) { // our set keeps dead members to stay at its minimum, but Kafka's doesn't
			out.ISR = append(out.ISR, id)
		}
	}
	switch i := slices.IndexFunc(ranked, func(node uint64) bool { return v.has(brokerID(node)) }); {
	case isOffline:
		out.Leader, out.ErrorCode = -1, kerr.LeaderNotAvailable.Code
	case i >= 0:
		out.Leader = brokerID(ranked[i])
	default:
		out.Leader = v.list[int(p.Key.Partition)%len(v.list)].NodeID
	}
	return out
}

// rankReplicas returns the leader, then the other in-sync replicas, and then the rest.
func rankReplicas(p topic.Partition) (ranked []uint64) {
	for _, node := range slices.Concat([]uint64{p.Leader}, p.InSync, p.Replicas) {
		if node != 0 && !slices.Contains(ranked, node) {
			ranked = append(ranked, node)
		}
	}
	return ranked
}
