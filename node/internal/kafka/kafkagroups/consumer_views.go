package kafkagroups

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
)

// ConsumerMember is what tools see of a member with a seat.
type ConsumerMember struct {
	*groupspb.Member
	// Wants is shared with the members that have the same subscription.
	Wants *groupspb.Subscription
	// Assigned has the partitions that it is told to read, and Targets those that it should have in the end.
	Assigned, Targets []*groupspb.TopicPartitions
}

// ConsumerMembers returns the members of a group for which [IsConsumerGroup] holds.
func ConsumerMembers(g *groupspb.Group) []ConsumerMember {
	assigned, targets := map[int32][]*groupspb.TopicPartitions{}, map[int32][]*groupspb.TopicPartitions{}
	for t, p := range (group{Group: g}).cells() {
		seat := assignee(t, p)
		assigned[seat] = appendPartition(assigned[seat], t, p)
		targets[t.Target[p]] = appendPartition(targets[t.Target[p]], t, p)
	}
	members := make([]ConsumerMember, len(g.Members))
	for i, m := range g.Members {
		members[i] = ConsumerMember{m, subscriptionIn(g, m.Subscription), assigned[m.Seat], targets[m.Seat]}
	}
	return members
}

// classicViews shows the members of a consumer group as DescribeGroups does.
func classicViews(g *groupspb.Group) (views []*groupspb.MemberView) {
	metadata := map[uint64][]byte{}
	for _, s := range g.Subscriptions {
		metadata[s.Key] = classicSubscription(g, s.Key)
	}
	for _, m := range ConsumerMembers(g) {
		views = append(views, &groupspb.MemberView{
			Id: m.Id, Instance: m.Instance, Client: m.Client, Host: m.Host,
			Metadata: metadata[m.Subscription], Assignment: classicAssignment(m.Assigned),
		})
	}
	return views
}

// TypeOfGroup returns Kafka's name for the protocol of a group.
func TypeOfGroup(g *groupspb.Group) string {
	switch {
	case g.IsShare:
		return ShareProtocol
	case IsConsumerGroup(g):
		return "consumer"
	}
	return "classic"
}

// StateOfGroup returns Kafka's name for the state of a group of either protocol.
func StateOfGroup(g *groupspb.Group) string {
	isMoving := func(t *groupspb.Table) bool {
		return !slices.Equal(t.Target, t.Holder) || slices.Contains(t.IsRevoking, true)
	}
	if IsConsumerGroup(g) && slices.ContainsFunc(g.Tables, isMoving) {
		return "Reconciling"
	}
	return StateOf(g.Phase)
}

// generationOf returns the number that rises when a group's partitions move.
func generationOf(g *groupspb.Group) int32 {
	if IsConsumerGroup(g) || g.IsShare {
		return g.LastEpoch
	}
	return g.Generation
}
