package groups

import (
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
)

// JoinGroup serves versions 0 to 9.
//
// Kafka starts a rebalance, and holds the request until all members have joined or the rebalance timeout has passed. It then
// names a leader, which alone gets the list of members. From version 4 on, a new member is first sent back with its id and
// MEMBER_ID_REQUIRED (KIP-394). Version 5 adds static members (KIP-345), and version 9 lets a static leader return without
// assigning again (KIP-814).
//
// We differ in these points:
//   - A new group doesn't wait for further members before its first assignment.
//   - A rebalance doesn't wait for a client that has only been given an id.
//   - A static member that returns with other topics starts a rebalance. On Kafka it keeps its old assignment.
//   - A session may be as short as a second, and a group's name has 1 to 255 bytes.
func (h *Handlers) JoinGroup(c *wire.Call, r *kmsg.JoinGroupRequest, out *kmsg.JoinGroupResponse) {
	out.Generation, out.MemberID = -1, r.MemberID
	out.ErrorCode = groupCode(checkRebalance(c, r.Group))
	if out.ErrorCode != 0 {
		return
	}
	j := kafkagroups.Join{
		Member: r.MemberID, Instance: orEmpty(r.InstanceID), Client: c.ClientID, Host: "/" + c.Host(), ProtocolType: r.ProtocolType,
		Session:           time.Duration(r.SessionTimeoutMillis) * time.Millisecond,
		Rebalance:         time.Duration(r.RebalanceTimeoutMillis) * time.Millisecond,
		Cluster:           h.ClusterID(),
		KnownLoss:         h.Topics.LastLoss(),
		WantsInvitation:   r.Version >= 4,
		CanSkipAssignment: r.Version >= 9,
	}
	if r.Version == 0 {
		j.Rebalance = j.Session
	}
	for _, p := range r.Protocols {
		j.Protocols = append(j.Protocols, kafkagroups.Protocol{Name: p.Name, Metadata: p.Metadata})
	}
	if r.ProtocolType == kafkagroups.ConsumerProtocol && len(r.Protocols) > 0 {
		j.Subscription = hashTopics(r.Protocols[0].Metadata)
	}
	a, err := h.ownedGroups(c).Join(c.Ctx, r.Group, j)
	out.ErrorCode = groupCode(err)
	if a.GetMember() != "" {
		out.MemberID = a.Member
	}
	if err != nil {
		return
	}
	out.Generation = a.Generation
	out.ProtocolType, out.Protocol = &a.ProtocolType, &a.Protocol
	out.LeaderID, out.SkipAssignment = a.Leader, a.SkipsAssignment
	for _, m := range a.Members {
		out.Members = append(out.Members, kmsg.JoinGroupResponseMember{MemberID: m.Id, InstanceID: orNull(m.Instance), ProtocolMetadata: m.Metadata})
	}
}

// hashTopics hashes the topics with which a consumer's metadata begins, whatever their order.
func hashTopics(metadata []byte) (sum uint64) {
	kafkagroups.VisitSubscription(metadata, func(topic []byte) { sum += xxhash.Sum64(topic) })
	return sum
}

// SyncGroup serves versions 0 to 5.
//
// Kafka takes the assignments from the leader's request, and holds the other members' requests until that has come. Each member
// gets its own assignment. From version 5 on, the request must repeat the protocol that JoinGroup has chosen (KIP-559).
//
// We do the same.
func (h *Handlers) SyncGroup(c *wire.Call, r *kmsg.SyncGroupRequest, out *kmsg.SyncGroupResponse) {
	out.ErrorCode = groupCode(checkRebalance(c, r.Group))
	if out.ErrorCode != 0 {
		return
	}
	if r.Version >= 5 && (r.ProtocolType == nil || r.Protocol == nil) {
		out.ErrorCode = kerr.InconsistentGroupProtocol.Code
		return
	}
	s := &groupspb.Sync{Caller: h.callerOf(r.MemberID, r.InstanceID, r.Generation), ProtocolType: orEmpty(r.ProtocolType), Protocol: orEmpty(r.Protocol)}
	for _, a := range r.GroupAssignment {
		s.Assignments = append(s.Assignments, &groupspb.Assignment{Member: a.MemberID, Data: a.MemberAssignment})
	}
	a, err := h.Client.Sync(c.Ctx, r.Group, s)
	out.ErrorCode, out.MemberAssignment = groupCode(err), a.GetAssignment()
	if err == nil {
		out.ProtocolType, out.Protocol = r.ProtocolType, r.Protocol
	}
}

// Heartbeat serves versions 0 to 4.
//
// Kafka renews the member's session, and answers REBALANCE_IN_PROGRESS if the member has to join again.
//
// We do the same. On a busy node, it first waits a moment for other heartbeats (waves.go).
func (h *Handlers) Heartbeat(c *wire.Call, r *kmsg.HeartbeatRequest, out *kmsg.HeartbeatResponse) {
	err := checkGroup(c, r.Group)
	if err == nil {
		h.waves.await()
		err = h.Client.Heartbeat(c.Ctx, r.Group, h.callerOf(r.MemberID, r.InstanceID, r.Generation))
	}
	out.ErrorCode = groupCode(err)
}

// LeaveGroup serves versions 0 to 5.
//
// Kafka removes a member at once, and starts a rebalance. From version 3 on, a request can remove several members, also by
// their instance ids, and each gets its own code (KIP-345).
//
// We do the same, and ignore the reason that version 5 gives (KIP-800).
func (h *Handlers) LeaveGroup(c *wire.Call, r *kmsg.LeaveGroupRequest, out *kmsg.LeaveGroupResponse) {
	out.ErrorCode = groupCode(checkGroup(c, r.Group))
	if out.ErrorCode != 0 {
		return
	}
	leavers := r.Members
	if r.Version < 3 {
		leavers = []kmsg.LeaveGroupRequestMember{{MemberID: r.MemberID}}
	}
	var members []*groupspb.Caller
	for _, m := range leavers {
		members = append(members, h.callerOf(m.MemberID, m.InstanceID, -1))
	}
	// Some clients close their connection without waiting for this answer.
	codes, err := h.Client.Leave(c.Awake, r.Group, members...)
	out.ErrorCode = groupCode(err)
	for i, code := range codes {
		out.Members = append(out.Members, kmsg.LeaveGroupResponseMember{MemberID: leavers[i].MemberID, InstanceID: leavers[i].InstanceID, ErrorCode: int16(code)})
		if r.Version < 3 {
			out.ErrorCode = int16(code)
		}
	}
}
