package groups

import (
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/node/kafka/internal/wire"
)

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
		Cluster:           h.clusterForGroups(),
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

func (h *Handlers) Heartbeat(c *wire.Call, r *kmsg.HeartbeatRequest, out *kmsg.HeartbeatResponse) {
	err := checkGroup(c, r.Group)
	if err == nil {
		err = h.Client.Heartbeat(c.Ctx, r.Group, h.callerOf(r.MemberID, r.InstanceID, r.Generation))
	}
	out.ErrorCode = groupCode(err)
}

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
