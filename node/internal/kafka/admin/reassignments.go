package admin

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

var errReassignment = errcode.Refuse(kerr.InvalidReplicaAssignment,
	`the cluster places replicas itself: use "rivven-node topics update --replication-factor" or "rivven-node topics reassign"`)

// AlterReassignments serves versions 0 and 1 of AlterPartitionReassignments (KIP-455).
//
// Kafka moves a partition's replicas to the given brokers. Tools also change a topic's replication factor that way.
//
// We always refuse, because the cluster places replicas itself. The request is still offered, because Terraform's provider
// deletes the topic and creates it again unless a broker offers both this and ListPartitionReassignments.
func (h *Handlers) AlterReassignments(c *wire.Call, r *kmsg.AlterPartitionAssignmentsRequest, out *kmsg.AlterPartitionAssignmentsResponse) {
	err := errReassignment
	if c.Principal.Role == "" {
		err = c.Forbid(kerr.ClusterAuthorizationFailed, "")
	}
	out.AllowReplicationFactorChange = r.AllowReplicationFactorChange
	out.ErrorCode, out.ErrorMessage = errcode.Of(err, nil), errcode.Message(err)
}

// ListReassignments serves version 0 of ListPartitionReassignments (KIP-455).
//
// Kafka lists the moves that tools have asked for, and that are still running.
//
// We list the moves of all topics that the client may see, also those that the cluster has planned itself.
func (h *Handlers) ListReassignments(c *wire.Call, r *kmsg.ListPartitionReassignmentsRequest, out *kmsg.ListPartitionReassignmentsResponse) {
	wanted := map[topic.Key]bool{}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			wanted[topic.Key{Topic: t.Topic, Partition: uint32(p)}] = true
		}
	}
	err := c.Reserve(h.Topics.CountPartitions(c.MayDescribeTopic) * cluster.PartitionCost)
	if err == nil {
		err = h.Topics.Each(c.Ctx, c, func(d topic.Description) {
			t := kmsg.ListPartitionReassignmentsResponseTopic{Topic: d.Name}
			for _, p := range d.Partitions {
				if p.Move != nil && (r.Topics == nil || wanted[topic.Key{Topic: d.Name, Partition: p.Key.Partition}]) {
					t.Partitions = append(t.Partitions, reassignmentOf(p))
				}
			}
			if len(t.Partitions) > 0 {
				out.Topics = append(out.Topics, t)
			}
		})
	}
	if err != nil {
		out.Topics = nil
		out.ErrorCode, out.ErrorMessage = errcode.Of(err, kerr.RequestTimedOut), errcode.Message(err)
	}
}

// reassignmentOf describes a move as Kafka does: the replicas are the target, followed by those that will leave.
func reassignmentOf(p topic.Partition) kmsg.ListPartitionReassignmentsResponseTopicPartition {
	out := kmsg.ListPartitionReassignmentsResponseTopicPartition{Partition: int32(p.Key.Partition)}
	for _, node := range p.Move.To {
		out.Replicas = append(out.Replicas, cluster.BrokerID(node))
		if !slices.Contains(p.Move.From, node) {
			out.AddingReplicas = append(out.AddingReplicas, cluster.BrokerID(node))
		}
	}
	for _, node := range p.Move.From {
		if !slices.Contains(p.Move.To, node) {
			out.RemovingReplicas = append(out.RemovingReplicas, cluster.BrokerID(node))
		}
	}
	out.Replicas = append(out.Replicas, out.RemovingReplicas...)
	return out
}
