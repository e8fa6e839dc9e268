package hosting

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// The node starts its replica of the metadata itself, and the autopilot chooses the voters. So this actor only moves
// that group's leadership.

// checkMetadata hands the metadata over if this node leads it, and another one ranks higher.
func (h *host) checkMetadata(ctx actor.Context) {
	r, now := h.metadata, h.env.Boot()
	self := h.standing(r, &consensus.Peer{NodeId: h.cfg.Replica.NodeID, Replica: h.cfg.Replica.Replica})
	if !self.Outside {
		r.backoff = balanceBackoff{} // the next transfer is for a new preference
	}
	if !h.standings.LeadsMetadata || self.IsFlawless() {
		r.leader = leaderState{}
		return
	}
	if r.busy || h.ending || now < h.metadataDue {
		return
	}
	r.busy, h.metadataDue = true, now+h.cfg.Interval/2
	actors.Ask(ctx, r.pid, &consensus.GetStatus{}, statusTimeout, func(res any, _ error) {
		r.busy = false
		st, _ := res.(*consensus.Status)
		if st.GetRole() != consensus.RoleLeader {
			return
		}
		r.wants.Replicas = h.metadataVoters(st)
		s := h.situation(r, st)
		if to, lost := s.nextLeader(); lost.IsUrgent() {
			h.handOver(ctx, r, to, lost)
		} else {
			h.balance(ctx, r, s)
		}
	})
}

func (h *host) metadataVoters(st *consensus.Status) (voters []consensus.HostedReplica) {
	for _, voter := range st.GetVoters() {
		voters = append(voters, consensus.HostedReplica{Peer: voter, CanLead: !h.standing(h.metadata, voter).Draining})
	}
	return voters
}

// probedForMetadata answers a leader that wants to hand the metadata to this node.
func (h *host) probedForMetadata(ctx actor.Context, answer func(*ReplicaProbed)) {
	actors.Ask(ctx, h.metadata.pid, &consensus.GetStatus{}, statusTimeout, func(res any, _ error) {
		st, runs := res.(*consensus.Status)
		answer(&ReplicaProbed{Runs: runs, ApplyLagMs: st.GetApplyLagMs(), Unable: !runs || st.GetHalted() != "" || h.nodeStops || h.isShort(actors.GroupMeta)})
	})
}
