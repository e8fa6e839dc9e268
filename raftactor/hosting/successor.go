package hosting

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/handover"
)

// successorTimeout is how long a successor's node may take to answer. It is short, because a node that stops is waiting.
const successorTimeout = 500 * time.Millisecond

// onHandover moves a group away from its leader, because that node stops or is being blocked.
func (h *host) onHandover(ctx actor.Context, m *handover.Request) {
	caller, r := ctx.Sender(), h.metadata
	transfer := func(to *consensus.Peer) { // with nil, Raft chooses the voter with the longest log
		ctx.RequestWithCustomSender(m.Replica, &consensus.TransferLeadership{ToReplica: to.GetReplica()}, caller)
	}
	if i, ok := h.find(m.Group); ok {
		r = h.replicas[i]
	} else if m.Group != actors.GroupMeta { // an app's own group
		transfer(nil)
		return
	}
	actors.Ask(ctx, m.Replica, &consensus.GetStatus{}, statusTimeout, func(res any, _ error) {
		st, _ := res.(*consensus.Status)
		s, leader := h.succession(r, st)
		h.findSuccessor(ctx, r, s, leader, transfer)
	})
}

// succession describes the voters that could take over. Only a leader's status says which of them are behind.
func (h *host) succession(r *replica, st *consensus.Status) (s situation, leader member) {
	name, _ := partition.ParseGroup(r.group)
	s = situation{wanted: r.wants.Replicas, avoid: map[uint64]bool{}, partition: name.Partition}
	if r == h.metadata {
		s.wanted = h.metadataVoters(st)
	}
	for _, voter := range st.GetVoters() {
		isBehind := slices.ContainsFunc(st.GetProgress(), func(p *consensus.Progress) bool {
			return p.GetPeer().GetReplica() == voter.GetReplica() && (p.GetSnapshotting() || h.isLagging(p))
		})
		m := member{peer: voter, voter: true, caughtUp: !isBehind, silent: h.env.Boot() < h.silentUntil[voter.GetNodeId()], standing: h.standing(r, voter)}
		if m.id() == st.GetLeader().GetReplica() {
			leader = m
		} else {
			s.members = append(s.members, m)
		}
	}
	return s, leader
}

// findSuccessor continues with the best replica whose node says that it can take over, or with nil.
func (h *host) findSuccessor(ctx actor.Context, r *replica, s situation, leader member, then func(*consensus.Peer)) {
	to := s.successor(leader)
	if to == nil || to.GetReplica() == h.cfg.Replica.Replica {
		then(to)
		return
	}
	probe := &ProbeReplica{Group: r.group, Replica: to.GetReplica()}
	actors.AskClass(actors.Control, ctx, actor.NewPID(to.GetAddress(), actors.NameGroups), probe, successorTimeout, func(res any, _ error) {
		answer, answered := res.(*ReplicaProbed)
		if answer.GetRuns() && !answer.GetUnable() {
			then(to)
			return
		}
		if !answered {
			h.silentUntil[to.GetNodeId()] = h.env.Boot() + avoidFor
		}
		s.avoid[to.GetReplica()] = true
		h.findSuccessor(ctx, r, s, leader, then)
	})
}
