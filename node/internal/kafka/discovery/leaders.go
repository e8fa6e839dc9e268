package discovery

import (
	"encoding/hex"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// A listing is one topic of an answer. It has either a record or an error.
type listing struct {
	name     string
	id       [16]byte
	record   *metadata.Topic
	snapshot cluster.Snapshot
	err      error
}

func listingOf(s cluster.Snapshot, t *metadata.Topic) listing {
	l := listing{name: t.Name, record: t, snapshot: s}
	copy(l.id[:], t.Id)
	return l
}

func lookUp(s cluster.Snapshot, name string) listing {
	t, err := s.Log(name)
	if err != nil {
		return listing{name: name, err: err}
	}
	return listingOf(s, t)
}

// encodedSize is enough for any version, as long as no replica is offline.
func (l listing) encodedSize() int {
	const topicBytes, partitionBytes, replicaBytes = 32, 26, 8
	perPartition := partitionBytes + int(l.record.GetReplicationFactor())*replicaBytes
	return topicBytes + len(l.name) + int(l.record.GetPartitions())*perPartition
}

// memoryFor counts an answer's structs, its lists of brokers, and its encoding.
func memoryFor(listings []listing) (bytes int) {
	const structBytes = 128
	for _, l := range listings {
		bytes += (1+int(l.record.GetPartitions()))*structBytes + 2*l.encodedSize()
	}
	return bytes
}

func (h *Handlers) topicMetadata(listener int, view *cluster.View, l listing) kmsg.MetadataResponseTopic {
	t := kmsg.NewMetadataResponseTopic()
	t.Topic = &l.name
	t.TopicID = l.id
	if l.err != nil {
		t.ErrorCode = errcode.Of(l.err, kerr.LeaderNotAvailable)
		return t
	}
	build := func() partitionList { return h.partitionsOf(view, l) }
	t.Partitions = h.recent.get(recentKey{l.name, listener}, view, l.snapshot, build)
	return t
}

func (h *Handlers) partitionsOf(view *cluster.View, l listing) partitionList {
	factor := int(l.record.ReplicationFactor)
	all := make(partitionList, 0, l.record.Partitions)
	ids := make([]int32, 2*factor*int(l.record.Partitions)) // one allocation for all the lists
	key := topic.Key{Topic: l.name, TopicID: hex.EncodeToString(l.record.Id)}
	for p := range l.snapshot.Partitions(l.record) {
		key.Partition = p.Partition
		out := partitionEntry{Partition: int32(p.Partition), LeaderEpoch: records.NoEpoch}
		out.Replicas = ids[:0:factor]
		out.ISR = ids[factor : factor : 2*factor]
		ids = ids[2*factor:]
		addReplicas(&out, view, p, factor, h.Topics.IsOfflineWith(view, key, p.Isr))
		all = append(all, out)
	}
	return all
}

// addReplicas names another broker as the leader if the true one takes no clients, because any node serves any
// partition. Behind one address, the only broker takes the place of the best replica, and the other replicas keep their
// ids.
func addReplicas(out *partitionEntry, v *cluster.View, p *metadata.Partition, factor int, isOffline bool) {
	ranked := cluster.AppendListed(make([]uint64, 0, metadata.MaxReplicationFactor), p, factor)
	replicas := p.Replicas
	if v.IsShared {
		replicas = ranked
	}
	for i, node := range replicas {
		if !slices.Contains(ranked, node) {
			continue
		}
		id, isRunning := cluster.BrokerID(node), v.IsRunning(node)
		if v.IsShared && i == 0 && !isOffline {
			id = cluster.SharedID
		} else if !isRunning {
			out.OfflineReplicas = append(out.OfflineReplicas, id)
		}
		out.Replicas = append(out.Replicas, id)
		// Our set keeps dead members to stay at its minimum, but Kafka's doesn't.
		if isRunning && slices.Contains(p.Isr, node) {
			out.ISR = append(out.ISR, id)
		}
	}
	switch i := slices.IndexFunc(ranked, func(node uint64) bool { return v.Has(cluster.BrokerID(node)) }); {
	case isOffline:
		out.Leader, out.ErrorCode = -1, kerr.LeaderNotAvailable.Code
	case i >= 0:
		out.Leader = cluster.BrokerID(ranked[i])
	default:
		out.Leader = v.List[int(p.Partition)%len(v.List)].NodeID
	}
}
