package recovery

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
)

// LastVoters returns the voters at the end of the replica's log.
func (g GroupPlan) LastVoters() []Member {
	if g.ChangedVoters != nil {
		return g.ChangedVoters
	}
	return g.Voters
}

// votersAfter returns the voters after the membership changes in some log entries.
func votersAfter(voters, learners []raftactor.Peer, changes []*raftpb.Entry) []raftactor.Peer {
	known := map[uint64]raftactor.Peer{}
	for _, p := range slices.Concat(voters, learners) {
		known[p.Replica] = p
	}
	voters = slices.Clone(voters)
	for _, e := range changes {
		change, added, ok := members.DecodeChange(e.GetData())
		if !ok {
			continue
		}
		for _, p := range added.GetPeers() {
			known[p.GetReplica()] = raftactor.Peer{NodeID: p.GetNodeId(), Replica: p.GetReplica(), Address: p.GetAddress()}
		}
		for _, c := range change.GetChanges() {
			voters = slices.DeleteFunc(voters, func(p raftactor.Peer) bool { return p.Replica == c.GetNodeId() })
			if p, ok := known[c.GetNodeId()]; ok && c.GetType() == raftpb.ConfChangeAddNode {
				voters = append(voters, p)
			}
		}
	}
	return voters
}

// formerVoters returns how many voters the metadata of the old cluster had, or was meant to have.
func (s *dataDirectory) formerVoters(p *Plan) int {
	meta, _ := p.group(actors.GroupMeta)
	initial, err := joining.ParseConfiguration(s.store.Identity().InitialConfig)
	if err != nil { // a recovery needs nothing else of it
		return len(meta.LastVoters())
	}
	return max(len(meta.LastVoters()), initial.DefaultVoters())
}
