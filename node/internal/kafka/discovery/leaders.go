package discovery

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func (h *Handlers) topicMetadata(view *cluster.View, name string, d topic.Description) kmsg.MetadataResponseTopic {
	t := kmsg.NewMetadataResponseTopic()
	t.Topic, t.TopicID = &name, cluster.UUIDOf(d.ID)
	t.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(d.Partitions))
	for i, p := range d.Partitions {
		t.Partitions[i] = partitionMetadata(view, p, d.ReplicationFactor, h.Topics.IsOffline(h.Brokers.Current(), p.Key))
	}
	return t
}

// partitionMetadata names another broker as the leader if the true one takes no clients, because any node serves any partition.
// Behind one address, the only broker takes the place of the best replica, and the other replicas keep their ids.
func partitionMetadata(v *cluster.View, p topic.Partition, factor int, isOffline bool) kmsg.MetadataResponseTopicPartition {
	out := kmsg.MetadataResponseTopicPartition{Partition: int32(p.Key.Partition), LeaderEpoch: records.NoEpoch}
	ranked := rankReplicas(p)
	// The cluster moves replicas by itself, and tools would take the additional copy of a move for a changed replication factor.
	ranked = ranked[:min(len(ranked), factor)]
	replicas := ranked
	if !v.IsShared {
		replicas = slices.DeleteFunc(slices.Clone(p.Replicas), func(node uint64) bool { return !slices.Contains(ranked, node) })
	}
	for i, node := range replicas {
		id := cluster.BrokerID(node)
		if v.IsShared && i == 0 && !isOffline {
			id = cluster.SharedID
		} else if !v.IsRunning(node) {
			out.OfflineReplicas = append(out.OfflineReplicas, id)
		}
		out.Replicas = append(out.Replicas, id)
		if slices.Contains(p.InSync, node) && v.IsRunning(node) { // our set keeps dead members to stay at its minimum, but Kafka's doesn't
			out.ISR = append(out.ISR, id)
		}
	}
	switch i := slices.IndexFunc(ranked, func(node uint64) bool { return v.Has(cluster.BrokerID(node)) }); {
	case isOffline:
		out.Leader, out.ErrorCode = -1, kerr.LeaderNotAvailable.Code
	case i >= 0:
		out.Leader = cluster.BrokerID(ranked[i])
	default:
		out.Leader = v.List[int(p.Key.Partition)%len(v.List)].NodeID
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
