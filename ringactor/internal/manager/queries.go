package manager

import (
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// maxRemotePartitions bounds the partitions in an answer to another node.
const maxRemotePartitions = 20_000

// onRequest serves a message of package partition. peer is nil where the sender is on this node.
func (m *manager) onRequest(ctx actor.Context, request any, peer *actors.PeerInfo) {
	sender := ctx.Sender()
	done := func(ctx actor.Context, answer proto.Message) {
		if failure, ok := answer.(*partition.Failed); ok {
			m.metrics.countFailure(failure.GetCode())
		}
		if sender != nil {
			ctx.Send(sender, answer)
		}
	}
	if peer != nil && peer.ClusterID == "" {
		done(ctx, failed(partition.CodeInvalid, "node %d belongs to no cluster yet: join first", peer.NodeID))
		return
	}
	switch request := request.(type) {
	case *partition.CreateTopic:
		m.requests.accept(ctx, request, done)
	case *partition.DeleteTopic:
		m.requests.accept(ctx, request, done)
	case *partition.GrowTopic:
		m.requests.accept(ctx, request, done)
	case *partition.ReportSettled:
		if peer != nil {
			m.controller.kinds.onReport(ctx, peer.NodeID, request)
		}
	case *partition.ReportLoad:
		if peer != nil {
			m.controller.kinds.onLoad(peer.NodeID, request)
		}
	case *ReportKinds:
		if peer != nil {
			m.onKinds(ctx, peer.NodeID, request)
		}
	case *ReportLinks:
		if peer != nil {
			m.links.onReport(peer.NodeID, request)
		}
	case *ReportRoom:
		if peer != nil {
			m.rooms.onReport(ctx, peer.NodeID, request)
		}
	case *Clock:
		done(ctx, &Clock{UnixMs: m.env.Now().UnixMilli()})
	case *partition.GetPlan:
		m.previewPlan(ctx, request, done)
	case *partition.ListTopics:
		done(ctx, m.listTopics(peer != nil))
	case *partition.DescribeTopic:
		done(ctx, m.describeTopic(request.GetName(), peer != nil))
	}
}

func (m *manager) listTopics(remote bool) proto.Message {
	state := m.cache.state
	switch {
	case !m.cache.loaded:
		return m.notLoaded()
	case remote && state.PartitionCount() > maxRemotePartitions:
		return failed(partition.CodeInvalid, "%d partitions don't fit in one answer: describe the topics one by one", state.PartitionCount())
	}
	list := &partition.Topics{Index: m.cache.index}
	for t := range state.Topics() {
		list.Topics = append(list.Topics, topicWithPartitions(state, t))
	}
	return list
}

func (m *manager) describeTopic(topic string, remote bool) proto.Message {
	if err := metadata.ValidTopicName(topic); err != nil {
		return failed(partition.CodeInvalid, "%v", err)
	}
	if !m.cache.loaded {
		return m.notLoaded()
	}
	t := m.cache.state.Topic(topic)
	if t == nil {
		return failed(partition.CodeNotFound, "topic %q does not exist", topic)
	}
	if remote && t.GetPartitions() > maxRemotePartitions {
		return failed(partition.CodeInvalid, "%d partitions don't fit in one answer: ask the partition manager of your own node", t.GetPartitions())
	}
	return topicWithPartitions(m.cache.state, t)
}

func (m *manager) notLoaded() *partition.Failed {
	return failed(partition.CodeUnavailable, "node %d %s", m.cfg.NodeID, topicview.NotLoaded)
}

func topicWithPartitions(state metadata.State, t *metadata.Topic) *partition.Topic {
	return topicMessage(t, slices.Collect(state.PartitionsOf(t.Name)))
}

func topicMessage(t *metadata.Topic, partitions []*metadata.Partition) *partition.Topic {
	out := &partition.Topic{Name: t.GetName(), Id: t.GetId(), ReplicationFactor: t.GetReplicationFactor(), Tracked: t.GetTracked()}
	for _, p := range partitions {
		out.Partitions = append(out.Partitions, &partition.Partition{
			Partition: p.GetPartition(), Leader: p.GetLeader(), LeaderEpoch: p.GetLeaderEpoch(), PartitionEpoch: p.GetPartitionEpoch(),
			Replicas: p.GetReplicas(), Isr: p.GetIsr(),
		})
	}
	return out
}
