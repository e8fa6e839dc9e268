package shares

import (
	"context"
	"encoding/hex"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

const (
	// hurriedIntervalMs is the time between the heartbeats of a member that waits for a topic to be created.
	hurriedIntervalMs = 1000
	// assignor is the name of Kafka's only assignor for share groups, which tools show.
	assignor = "simple"
)

var errTooManyPartitions = errcode.Refuse(kerr.GroupMaxSizeReached,
	"a member subscribes to at most %d topics with %d partitions", delivery.MaxTopics, kafkagroups.MaxOffsets)

// Heartbeat serves version 1 of ShareGroupHeartbeat.
//
// In Kafka this one request joins a share group, changes a subscription, and leaves. The coordinator divides the
// partitions among the members, and gives a partition to several only if there are more members than partitions.
//
// We differ in these points:
//   - Each member gets all partitions of its topics, at once and in each answer. So a member that is busy or dead keeps
//     no partition from the others.
//   - A member keeps the epoch of its join.
//   - A group that doesn't exist answers UNKNOWN_MEMBER_ID, after which the member joins again.
func (h *Handlers) Heartbeat(c *wire.Call, r *kmsg.ShareGroupHeartbeatRequest, out *kmsg.ShareGroupHeartbeatResponse) {
	a, err := h.sendHeartbeat(c, r)
	if err != nil {
		out.ErrorCode, out.ErrorMessage = groupCode(err, kerr.NotCoordinator), messageOf(err)
		return
	}
	out.MemberID, out.MemberEpoch, out.HeartbeatIntervalMillis = &r.MemberID, a.Generation, a.IntervalMs
	if a.Generation < 0 { // it has left
		return
	}
	out.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
	names := a.Subscription.GetNames()
	for _, t := range h.assign(names, c.Principal.Role.MayConsume) {
		assigned := kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: t.TopicID, Partitions: t.Partitions}
		out.Assignment.TopicPartitions = append(out.Assignment.TopicPartitions, assigned)
	}
	if len(out.Assignment.TopicPartitions) < len(names) {
		out.HeartbeatIntervalMillis = min(a.IntervalMs, hurriedIntervalMs)
	}
}

func (h *Handlers) sendHeartbeat(c *wire.Call, r *kmsg.ShareGroupHeartbeatRequest) (*groupspb.Answer, error) {
	if err := checkGroup(c, r.GroupID); err != nil {
		return nil, err
	}
	if fault := faultOf(r); fault != "" {
		return nil, invalid("%s", fault)
	}
	state, partitions := h.Brokers.Current().State, 0
	for _, name := range r.SubscribedTopicNames {
		if err := c.CheckConsume(name); err != nil {
			return nil, err
		}
		partitions += int(state.Topic(name).GetPartitions())
	}
	if len(r.SubscribedTopicNames) > delivery.MaxTopics || partitions > kafkagroups.MaxOffsets {
		return nil, errTooManyPartitions
	}
	beat := &groupspb.ShareHeartbeat{
		Caller: &groupspb.Caller{Member: r.MemberID, Generation: r.MemberEpoch, Cluster: h.ClusterID()},
		Member: &groupspb.Member{Client: c.ClientID, Host: "/" + c.Host()},
	}
	if r.RackID != nil {
		beat.Member.Rack = *r.RackID
	}
	if r.SubscribedTopicNames != nil {
		beat.Names = &groupspb.TopicNames{Names: r.SubscribedTopicNames}
	}
	// Some clients close their connection without waiting for the answer to their last heartbeat.
	return h.Client.For(c.User()).ShareHeartbeat(c.Awake, r.GroupID, beat)
}

// faultOf says why a request is malformed, or returns "".
func faultOf(r *kmsg.ShareGroupHeartbeatRequest) string {
	isBlank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	switch {
	case isBlank(&r.GroupID), isBlank(&r.MemberID), isBlank(r.RackID):
		return "the ids of the group, the member and the rack can't be empty"
	case len(r.MemberID) > maxMemberID:
		return "the id of the member is too long"
	case r.MemberEpoch < kafkagroups.LeaveEpoch:
		return "the member epoch is below -1"
	case r.MemberEpoch == kafkagroups.JoinEpoch && len(r.SubscribedTopicNames) == 0:
		return "a join needs the names of topics"
	}
	return ""
}

type assignedTopic = kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition

// assign returns all partitions of those topics that exist and are allowed, as far as the limit of a group goes.
func (h *Handlers) assign(names []string, isAllowed func(string) bool) (topics []assignedTopic) {
	state, left := h.Brokers.Current().State, kafkagroups.MaxOffsets
	for _, name := range names {
		t := state.Topic(name)
		if !t.GetTracked() || !isAllowed(name) || left == 0 {
			continue
		}
		partitions := make([]int32, min(int(t.Partitions), left))
		for i := range partitions {
			partitions[i] = int32(i)
		}
		left -= len(partitions)
		topics = append(topics, assignedTopic{Topic: name, TopicID: cluster.UUIDOf(hex.EncodeToString(t.Id)), Partitions: partitions})
	}
	return topics
}

// Describe serves version 1 of ShareGroupDescribe.
//
// Kafka returns the members of a share group, each with its subscription and its assignment. Any other group gets
// GROUP_ID_NOT_FOUND.
//
// We do the same. The group's two epochs are the epoch of its last join. A user who may describe a group sees all its topics.
func (h *Handlers) Describe(c *wire.Call, r *kmsg.ShareGroupDescribeRequest, out *kmsg.ShareGroupDescribeResponse) {
	ctx, cancel := context.WithTimeout(c.Ctx, groupsTimeout)
	defer cancel()
	bytes := 0
	var err error
	for _, name := range r.GroupIDs {
		g := kmsg.NewShareGroupDescribeResponseGroup()
		g.GroupID = name
		if groupCode(err, kerr.NotCoordinator) != kerr.NotCoordinator.Code { // otherwise the client has to ask again anyway
			err = h.describe(ctx, c, &g, &bytes)
		}
		g.ErrorCode, g.ErrorMessage = groupCode(err, kerr.NotCoordinator), messageOf(err)
		if err == nil && r.IncludeAuthorizedOperations {
			g.AuthorizedOperations = c.GroupOperations(name)
		}
		out.Groups = append(out.Groups, g)
	}
}

// describe fills in a group, and adds its size to bytes.
func (h *Handlers) describe(ctx context.Context, c *wire.Call, out *kmsg.ShareGroupDescribeResponseGroup, bytes *int) error {
	if err := checkDescribeGroup(c, out.GroupID); err != nil {
		return err
	}
	g, err := h.Client.DescribeShareGroup(ctx, out.GroupID)
	if err != nil {
		return err
	}
	assignments := map[uint64][]assignedTopic{} // by subscription
	var members []kmsg.ShareGroupDescribeResponseGroupMember
	for _, m := range g.Members {
		names := kafkagroups.TopicsOf(g, m)
		if _, isKnown := assignments[m.Subscription]; !isKnown {
			assignments[m.Subscription] = h.assign(names, func(string) bool { return true })
		}
		member := kmsg.ShareGroupDescribeResponseGroupMember{
			MemberID: m.Id, MemberEpoch: m.Epoch, ClientID: m.Client, ClientHost: m.Host, SubscribedTopicNames: names,
		}
		member.Assignment.TopicPartitions = assignments[m.Subscription]
		if m.Rack != "" {
			member.RackID = &m.Rack
		}
		*bytes += encodedBytes(&member)
		if *bytes > maxDescribedBytes {
			return errcode.Refuse(kerr.PolicyViolation, "the answer is full: ask for fewer groups")
		}
		members = append(members, member)
	}
	if err := c.GrowAnswer(*bytes); err != nil {
		return err
	}
	out.GroupState, out.Assignor, out.Members = kafkagroups.StateOfGroup(g), assignor, members
	out.GroupEpoch, out.AssignmentEpoch = g.LastEpoch, g.LastEpoch
	return nil
}

// maxDescribedBytes keeps an answer, which is held twice, within half of the pool of answers.
const maxDescribedBytes = 20 << 20

func encodedBytes(m *kmsg.ShareGroupDescribeResponseGroupMember) int {
	const topicBytes = 24
	bytes := wire.ElementCost + len(m.MemberID) + len(m.ClientID) + len(m.ClientHost)
	for _, name := range m.SubscribedTopicNames {
		bytes += 2 * (topicBytes + len(name))
	}
	for _, t := range m.Assignment.TopicPartitions {
		bytes += 4 * len(t.Partitions)
	}
	return bytes
}
