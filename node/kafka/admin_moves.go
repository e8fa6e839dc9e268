package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

var errReassignment = refuse(kerr.InvalidReplicaAssignment,
	`the cluster places replicas itself: use "rivven-node topics update --replication-factor" or "rivven-node topics reassign"`)

// alterReassignments always refuses.
func (h *adminHandlers) alterReassignments(c *call, r *kmsg.AlterPartitionAssignmentsRequest, out *kmsg.AlterPartitionAssignmentsResponse) {
	err := errReassignment
	if c.principal.Role == "" {
		err = c.forbid(kerr.ClusterAuthorizationFailed, "")
	}
	out.AllowReplicationFactorChange = r.AllowReplicationFactorChange
	out.ErrorCode, out.ErrorMessage = codeOf(err, nil), messageOf(err)
}

// listReassignments lists the moves of the topics that the client may see, whoever has planned them.
func (h *adminHandlers) listReassignments(c *call, r *kmsg.ListPartitionReassignmentsRequest, out *kmsg.ListPartitionReassignmentsResponse) {
	wanted := map[topic.Key]bool{}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			wanted[topic.Key{Topic: t.Topic, Partition: uint32(p)}] = true
		}
	}
	err := c.reserve(h.topics.countPartitions(nil, true, c.mayDescribe) * partitionCost)
	if err == nil {
		err = h.topics.each(c.ctx, c, func(d topic.Description) {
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
		out.ErrorCode, out.ErrorMessage = codeOf(err, kerr.RequestTimedOut), messageOf(err)
	}
}

// reassignmentOf describes a move as Kafka does: the replicas are the target, followed by those that will leave.
func reassignmentOf(p topic.Partition) kmsg.ListPartitionReassignmentsResponseTopicPartition {
	out := kmsg.ListPartitionReassignmentsResponseTopicPartition{Partition: int32(p.Key.Partition)}
	for _, node := range p.Move.To {
		out.Replicas = append(out.Replicas, brokerID(node))
		if !slices.Contains(p.Move.From, node) {
			out.AddingReplicas = append(out.AddingReplicas, brokerID(node))
		}
	}
	for _, node := range p.Move.From {
		if !slices.Contains(p.Move.To, node) {
			out.RemovingReplicas = append(out.RemovingReplicas, brokerID(node))
		}
	}
	out.Replicas = append(out.Replicas, out.RemovingReplicas...)
	return out
}
