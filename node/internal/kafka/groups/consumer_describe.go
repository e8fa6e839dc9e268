package groups

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
)

// consumerMemberType is Kafka's number for a member that uses the consumer protocol (KIP-1099).
const consumerMemberType = 1

// ConsumerGroupDescribe serves versions 0 and 1 (KIP-848).
//
// Kafka returns the members of a group of the consumer protocol, each with its subscription, its assignment and its target.
// Any other group gets GROUP_ID_NOT_FOUND, after which tools send DescribeGroups.
//
// We count a group as classic while it has a classic member, or none at all. We assign at once, so the state is never Assigning,
// and the group's two epochs are the same. Whoever may describe a group sees all its topics, as with DescribeGroups.
func (h *Handlers) ConsumerGroupDescribe(c *wire.Call, r *kmsg.ConsumerGroupDescribeRequest, out *kmsg.ConsumerGroupDescribeResponse) {
	ctx, cancel := context.WithTimeout(c.Ctx, groupsTimeout)
	defer cancel()
	bytes := 0
	var err error
	for _, name := range r.Groups {
		g := kmsg.NewConsumerGroupDescribeResponseGroup()
		g.Group = name
		if !isRetriable(err) { // otherwise the client has to ask again anyway
			err = h.describeConsumerGroup(ctx, c, &g, &bytes)
		}
		g.ErrorCode = groupCode(err)
		if errors.Is(err, kafkagroups.NoSuchGroup) {
			g.ErrorMessage = new("Group " + name + " not found.") // Kafka's own words, which its commands print
		}
		if err == nil && r.IncludeAuthorizedOperations {
			g.AuthorizedOperations = c.GroupOperations(name)
		}
		out.Groups = append(out.Groups, g)
	}
}

// describeConsumerGroup fills in a group, and adds its size to bytes.
func (h *Handlers) describeConsumerGroup(ctx context.Context, c *wire.Call, out *kmsg.ConsumerGroupDescribeResponseGroup, bytes *int) error {
	if err := checkDescribeGroup(c, out.Group); err != nil {
		return err
	}
	g, err := h.Client.DescribeConsumerGroup(ctx, out.Group)
	if err != nil {
		return err
	}
	members := kafkagroups.ConsumerMembers(g)
	for _, m := range members {
		*bytes += encodedBytes(m)
	}
	if err := c.GrowAnswer(*bytes); err != nil {
		return err
	}
	out.State, out.AssignorName = kafkagroups.StateOfGroup(g), g.Protocol
	out.Epoch, out.AssignmentEpoch = g.LastEpoch, g.LastEpoch
	for _, m := range members {
		out.Members = append(out.Members, kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID: m.Id, InstanceID: orNull(m.Instance), MemberEpoch: m.Epoch, MemberType: consumerMemberType,
			ClientID: m.Client, ClientHost: m.Host, SubscribedTopics: m.Wants.Names, SubscribedTopicRegex: &m.Wants.Pattern,
			Assignment: assignmentOf(m.Assigned), TargetAssignment: assignmentOf(m.Targets),
		})
	}
	return nil
}

// encodedBytes returns the memory that a member takes in an answer.
func encodedBytes(m kafkagroups.ConsumerMember) int {
	bytes := wire.ElementCost + int(m.Bytes) + len(m.Wants.Pattern)
	for _, name := range m.Wants.Names {
		bytes += 2 + len(name)
	}
	for _, list := range [][]*groupspb.TopicPartitions{m.Assigned, m.Targets} {
		for _, t := range list {
			bytes += wire.ElementCost + len(t.Topic) + 4*len(t.Partitions)
		}
	}
	return bytes
}

func assignmentOf(topics []*groupspb.TopicPartitions) (a kmsg.Assignment) {
	for _, t := range topics {
		a.TopicPartitions = append(a.TopicPartitions, kmsg.AssignmentTopicPartition{TopicID: cluster.UUIDOf(t.TopicId), Topic: t.Topic, Partitions: t.Partitions})
	}
	return a
}
