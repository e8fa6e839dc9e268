package groups

import (
	"encoding/hex"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/pattern"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
)

// ConsumerGroupHeartbeat serves version 1, in which the client chooses its member id (KIP-848, KIP-1082).
//
// In Kafka this one request joins a group, changes a subscription, confirms that partitions were given up, and leaves. It never
// waits. The coordinator assigns the partitions, and gives one to its next owner only after the last has confirmed.
//
// We differ in these points:
//   - Each answer has the whole assignment. Kafka sends it only when it has changed.
//   - A member's epoch rises only when its own partitions change. On Kafka all members follow the group's epoch.
//   - An older epoch gets the last answer again. Kafka fences all but the previous one.
//   - A member that waits for partitions is asked back after one second instead of five.
//   - A group that doesn't exist answers UNKNOWN_MEMBER_ID. Kafka's GROUP_ID_NOT_FOUND would end Java's consumer after a restore.
//   - A group with a classic member is a classic group, whose rebalances pause all members. Kafka converts the group instead.
//   - A group whose assignor has user data answers INCONSISTENT_GROUP_PROTOCOL. Kafka refuses with GROUP_ID_NOT_FOUND.
//   - A pattern is resolved at once, and has limits (patterns.go). Racks are ignored.
func (h *Handlers) ConsumerGroupHeartbeat(c *wire.Call, r *kmsg.ConsumerGroupHeartbeatRequest, out *kmsg.ConsumerGroupHeartbeatResponse) {
	if err := h.checkConsumerHeartbeat(c, r); err != nil {
		out.ErrorCode, out.ErrorMessage = groupCode(err), errcode.Message(err)
		return
	}
	if r.MemberEpoch > kafkagroups.JoinEpoch {
		h.waves.await()
	}
	resolve := func(s *groupspb.Subscription) *groupspb.Resolution {
		view := h.Brokers.Current()
		return h.resolutions.resolve(s, view.StateIndex, view.State)
	}
	// Some clients close their connection without waiting for the answer to their last heartbeat.
	a, err := h.ownedGroups(c).ConsumerHeartbeat(c.Awake, r.Group, h.consumerHeartbeatOf(c, r), resolve)
	if err != nil {
		out.ErrorCode = groupCode(err)
		out.ErrorMessage = orNull(refusalTexts[kafkagroups.Code(out.ErrorCode)])
		return
	}
	out.MemberID, out.MemberEpoch, out.HeartbeatIntervalMillis = &r.MemberID, a.Generation, a.IntervalMs
	if a.Generation < 0 { // it has left
		return
	}
	out.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
	for _, t := range a.Assigned {
		out.Assignment.Topics = append(out.Assignment.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: cluster.UUIDOf(t.TopicId), Partitions: t.Partitions})
	}
}

// refusalTexts explain a group's codes, because clients log the text, or show it to their users.
var refusalTexts = map[kafkagroups.Code]string{
	kafkagroups.UnknownMember:        "the group has no such member: join again",
	kafkagroups.FencedEpoch:          "the member has another epoch: drop all partitions, and join again",
	kafkagroups.Fenced:               "another process has taken over this group.instance.id",
	kafkagroups.UnreleasedInstance:   "another member has this group.instance.id: stop it, or wait until its session is over",
	kafkagroups.InconsistentProtocol: "this group's members aren't consumers, or have their own assignor, as Streams has",
	kafkagroups.GroupFull:            "the group has too many members, or its subscriptions cover too many topics or partitions",
	kafkagroups.TooManyGroups:        "the cluster has too many groups",
}

func (h *Handlers) checkConsumerHeartbeat(c *wire.Call, r *kmsg.ConsumerGroupHeartbeatRequest) error {
	if err := checkGroup(c, r.Group); err != nil {
		return err
	}
	if fault := faultOf(r); fault != "" {
		return errcode.Refuse(kerr.InvalidRequest, "%s", fault)
	}
	if name := r.ServerAssignor; name != nil && *name != kafkagroups.UniformAssignor && *name != kafkagroups.RangeAssignor {
		return errcode.Refuse(kerr.UnsupportedAssignor, "there is no assignor %.70q: want uniform or range", *name)
	}
	for _, name := range r.SubscribedTopicNames {
		if err := c.CheckConsume(name); err != nil {
			return err
		}
	}
	if text := orEmpty(r.SubscribedTopicRegex); text != "" {
		if _, err := pattern.Parse(text); err != nil {
			return errcode.Refuse(kerr.InvalidRegularExpression, "%v", err)
		}
	}
	return nil
}

// faultOf says why a request is malformed, or returns "".
func faultOf(r *kmsg.ConsumerGroupHeartbeatRequest) string {
	isBlank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	switch {
	case isBlank(&r.Group), isBlank(&r.MemberID), isBlank(r.InstanceID), isBlank(r.RackID):
		return "the ids of the group, the member, the instance and the rack can't be empty"
	case len(r.MemberID) > kafkagroups.MaxName, len(orEmpty(r.InstanceID)) > kafkagroups.MaxName:
		return "the id of the member or of the instance is too long"
	case r.MemberEpoch < kafkagroups.AwayEpoch:
		return "the member epoch is below -2"
	case r.MemberEpoch == kafkagroups.AwayEpoch && r.InstanceID == nil:
		return "only a static member can leave with the epoch -2"
	case r.MemberEpoch != kafkagroups.JoinEpoch:
		return ""
	case r.RebalanceTimeoutMillis < 0:
		return "a join needs a rebalance timeout"
	case r.Topics == nil || len(r.Topics) > 0:
		return "a join needs an empty list of owned partitions"
	case r.SubscribedTopicNames == nil && r.SubscribedTopicRegex == nil:
		return "a join needs names of topics, or a pattern"
	}
	return ""
}

// consumerHeartbeatOf keeps null, which means unchanged, apart from empty, which means none.
func (h *Handlers) consumerHeartbeatOf(c *wire.Call, r *kmsg.ConsumerGroupHeartbeatRequest) *groupspb.ConsumerHeartbeat {
	beat := &groupspb.ConsumerHeartbeat{
		Caller: h.callerOf(r.MemberID, r.InstanceID, r.MemberEpoch), Client: c.ClientID, Host: "/" + c.Host(),
		Role: string(c.Principal.Role), Pattern: r.SubscribedTopicRegex, Assignor: r.ServerAssignor,
	}
	if r.RebalanceTimeoutMillis >= 0 {
		beat.RebalanceMs = &r.RebalanceTimeoutMillis
	}
	if r.SubscribedTopicNames != nil {
		beat.Names = &groupspb.TopicNames{Names: r.SubscribedTopicNames}
	}
	if r.Topics != nil {
		beat.Owned = &groupspb.PartitionList{}
	}
	for _, t := range r.Topics {
		beat.Owned.Topics = append(beat.Owned.Topics, &groupspb.TopicPartitions{TopicId: hex.EncodeToString(t.TopicID[:]), Partitions: t.Partitions})
	}
	return beat
}
