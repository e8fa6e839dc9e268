package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/internal/health/survey"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

func (s raftHandlers) getRaft(_ http.ResponseWriter, r *http.Request) (*client.RaftNode, error) {
	ctx, cancel := context.WithTimeout(r.Context(), statusTimeout)
	defer cancel()
	res, err := live.Ask(ctx, s.cfg.System, s.cfg.Store.Writer, &logstore.GetStoreStatus{})
	disk, ok := res.(*logstore.StoreStatus)
	if err != nil || !ok {
		return nil, &client.Error{Code: client.CodeUnavailable, Message: "the log store does not answer: the node is starting or stopping, see /readyz?verbose", Cause: err}
	}
	out := client.RaftNode{NodeID: s.cfg.Self.ID, Groups: logstore.GroupsWithState(s.cfg.Store.Reader), Disk: client.RaftDisk{
		FileBytes: disk.Size.File + disk.Size.Journal, LiveBytes: disk.Size.Live, QueuedBytes: uint64(disk.QueuedBytes), InFlightMicro: disk.InFlight.Microseconds(),
		Batches: disk.Batches, MedianMicro: disk.Median.Microseconds(), P99Micro: disk.P99.Microseconds(), WorstMicro: disk.Worst.Microseconds(),
	}}
	if disk.Err != nil {
		out.Disk.Error = disk.Err.Error()
	}
	return &out, nil
}

func (s raftHandlers) getRaftGroup(_ http.ResponseWriter, r *http.Request, group string) (*client.RaftGroup, error) {
	members, err := s.cluster.members(r.Context())
	if err != nil {
		return nil, err
	}
	statuses := s.cluster.askReplicas(r.Context(), members.GetMembers(), actors.RaftName(group))
	if len(statuses) == 0 {
		return nil, &client.Error{Code: client.CodeUnavailable, Message: fmt.Sprintf("no replica of group %s answers", group)}
	}
	out := groupOf(group, statuses)
	if !s.server().mayReadStates(r)(survey.KindOf(group)) {
		for i := range out.Replicas {
			out.Replicas[i].Halted = survey.PublicReason(group, out.Replicas[i].Halted)
		}
	}
	return &out, nil
}

// groupOf combines the statuses of the replicas. If two report themselves as leader, the one with the higher term is the leader.
func groupOf(group string, statuses map[uint64]*consensus.Status) client.RaftGroup {
	out := client.RaftGroup{Group: group, Replicas: []client.RaftReplica{}}
	var leader *consensus.Status
	for _, node := range slices.Sorted(maps.Keys(statuses)) {
		st := statuses[node]
		if st.GetRole() == consensus.RoleLeader && (leader == nil || st.GetTerm() > leader.GetTerm()) {
			leader = st
		}
		if st.GetTerm() > out.Term {
			out.Term, out.Leader = st.GetTerm(), st.GetLeader().GetNodeId()
		}
		if out.Leader == 0 && st.GetTerm() == out.Term {
			out.Leader = st.GetLeader().GetNodeId()
		}
		out.Replicas = append(out.Replicas, replicaOf(st))
	}
	for _, p := range leader.GetProgress() {
		i := slices.IndexFunc(out.Replicas, func(r client.RaftReplica) bool { return r.Replica == replicaID(p.GetPeer()) })
		if i < 0 {
			i = len(out.Replicas)
			out.Replicas = append(out.Replicas, client.RaftReplica{
				NodeID: p.GetPeer().GetNodeId(), Replica: replicaID(p.GetPeer()), Address: p.GetPeer().GetAddress(), Role: client.RoleUnknown,
				Voter: !p.GetLearner(), SnapshotAgeMs: -1,
			})
		}
		if p.GetPeer().GetReplica() != leader.GetSelf().GetReplica() {
			out.Replicas[i].Lag = &client.RaftLag{
				Match: p.GetMatch(), Entries: p.GetLagEntries(), Ms: p.GetLagMs(), Active: p.GetRecentActive(), Snapshotting: p.GetSnapshotting(),
				SnapshotPercent: p.GetSnapshotPercent(),
			}
		}
	}
	slices.SortFunc(out.Replicas, func(a, b client.RaftReplica) int {
		return cmp.Or(cmp.Compare(a.NodeID, b.NodeID), cmp.Compare(a.Replica, b.Replica))
	})
	return out
}

func replicaOf(st *consensus.Status) client.RaftReplica {
	return client.RaftReplica{
		NodeID: st.GetSelf().GetNodeId(), Replica: replicaID(st.GetSelf()), Address: st.GetSelf().GetAddress(), Role: roleName(st.GetRole()),
		Voter: slices.ContainsFunc(st.GetVoters(), func(p *consensus.Peer) bool { return p.GetReplica() == st.GetSelf().GetReplica() }),
		Term:  st.GetTerm(), Commit: st.GetCommit(), Applied: st.GetApplied(), FirstIndex: st.GetFirstIndex(), LastIndex: st.GetLastIndex(),
		LogBytes: st.GetLogBytes(), SnapshotIndex: st.GetSnapshotIndex(), SnapshotBytes: st.GetSnapshotBytes(), SnapshotAgeMs: st.GetSnapshotAgeMs(),
		WriteMs: st.GetWriteMs(), ApplyLagMs: st.GetApplyLagMs(), Halted: st.GetHalted(), Problems: st.GetProblems(),
	}
}

func replicaID(p *consensus.Peer) string { return strconv.FormatUint(p.GetReplica(), 10) }

func (s raftHandlers) transferLeadership(_ http.ResponseWriter, r *http.Request, group string) (*client.RaftTransferred, error) {
	message := &consensus.TransferLeadership{}
	if text := r.URL.Query().Get("to"); text != "" {
		node, err := strconv.ParseUint(text, 10, 64)
		if err != nil || node == 0 {
			return nil, invalid("parameter to is %.50q, want a node id", text)
		}
		if message.ToReplica, err = s.voterOn(r.Context(), group, node); err != nil {
			return nil, err
		}
	}
	done, err := backend.AskReplica[*consensus.LeadershipTransferred](r.Context(), s.backend, s.backend.Replica(group), message)
	if err != nil {
		return nil, backend.GroupChangeError(group, err)
	}
	return &client.RaftTransferred{Leader: done.GetLeader().GetNodeId(), Term: done.GetTerm()}, nil
}

// voterOn returns the replica of a node that votes in a group.
func (s raftHandlers) voterOn(ctx context.Context, group string, node uint64) (uint64, error) {
	status, err := backend.AskReplica[*consensus.Status](ctx, s.backend, s.backend.Replica(group), &consensus.GetStatus{})
	if err != nil {
		return 0, backend.GroupError(group, err)
	}
	for _, p := range status.GetVoters() {
		if p.GetNodeId() == node {
			return p.GetReplica(), nil
		}
	}
	return 0, invalid("node %d has no voter in group %s", node, group)
}

func (s raftHandlers) takeSnapshot(_ http.ResponseWriter, r *http.Request, group string) (*client.RaftSnapshot, error) {
	taken, err := backend.AskReplica[*consensus.SnapshotTaken](r.Context(), s.backend, s.backend.Replica(group), &consensus.TakeSnapshot{})
	if err != nil {
		return nil, backend.GroupChangeError(group, err)
	}
	return &client.RaftSnapshot{Index: taken.GetIndex()}, nil
}

var changeKinds = map[client.RaftChange]consensus.ChangeKind{
	client.RaftAddLearner: consensus.ChangeAddLearner,
	client.RaftPromote:    consensus.ChangePromote,
	client.RaftDemote:     consensus.ChangeDemote,
	client.RaftRemove:     consensus.ChangeRemove,
}

// changeMembers adds, promotes, demotes or removes the replica of a node. The group refuses invalid changes with the reason.
func (s raftHandlers) changeMembers(_ http.ResponseWriter, r *http.Request, group string) (*client.RaftMembers, error) {
	query := r.URL.Query()
	kind, ok := changeKinds[client.RaftChange(query.Get("change"))]
	if !ok {
		return nil, invalid("parameter change is %.50q, want add-learner, promote, demote or remove", query.Get("change"))
	}
	node, err := strconv.ParseUint(query.Get("node"), 10, 64)
	if err != nil || node == 0 {
		return nil, invalid("parameter node is %.50q, want a node id", query.Get("node"))
	}
	peer, err := s.replicaOn(r.Context(), group, node, kind, query.Get("replica"))
	if err != nil {
		return nil, err
	}
	done, err := backend.AskReplica[*consensus.MembershipChanged](r.Context(), s.backend, s.backend.Replica(group),
		&consensus.ChangeMembership{Changes: []*consensus.Change{{Kind: kind, Peer: peer}}})
	if err != nil {
		return nil, backend.GroupChangeError(group, err)
	}
	return &client.RaftMembers{Index: done.GetIndex(), Voters: nodeIDs(done.GetVoters()), Learners: nodeIDs(done.GetLearners())}, nil
}

// replicaOn returns the replica that a change refers to. A new replica is found in the membership, others among the group's members.
// If the node has several replicas in the group, the request must contain the replica id.
func (s raftHandlers) replicaOn(ctx context.Context, group string, node uint64, kind consensus.ChangeKind, replica string) (*consensus.Peer, error) {
	if kind == consensus.ChangeAddLearner {
		return s.newReplica(ctx, node)
	}
	status, err := backend.AskReplica[*consensus.Status](ctx, s.backend, s.backend.Replica(group), &consensus.GetStatus{})
	if err != nil {
		return nil, backend.GroupError(group, err)
	}
	candidates := slices.Concat(status.GetVoters(), status.GetLearners())
	switch kind {
	case consensus.ChangePromote:
		candidates = status.GetLearners()
	case consensus.ChangeDemote:
		candidates = status.GetVoters()
	}
	candidates = slices.DeleteFunc(slices.Clone(candidates), func(p *consensus.Peer) bool {
		return p.GetNodeId() != node || replica != "" && replicaID(p) != replica
	})
	switch len(candidates) {
	case 0:
		return nil, invalid("node %d has no replica in group %s that this change applies to: see GET /v1/raft/%s", node, group, group)
	case 1:
		return candidates[0], nil
	}
	return nil, invalid("node %d has %d replicas in group %s, from several data directories: set the parameter replica", node, len(candidates), group)
}

func (s raftHandlers) newReplica(ctx context.Context, node uint64) (*consensus.Peer, error) {
	members, err := s.cluster.members(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range members.GetMembers() {
		if directory, ok := actors.IDFromBytes(m.GetDirectoryId()); ok && m.GetNodeId() == node {
			return &consensus.Peer{NodeId: node, Replica: actors.ReplicaID(directory), Address: m.GetAddress()}, nil
		}
	}
	return nil, invalid("node %d is not a member of the cluster: start it first", node)
}

func nodeIDs(peers []*consensus.Peer) []uint64 {
	out := make([]uint64, 0, len(peers))
	for _, p := range peers {
		out = append(out, p.GetNodeId())
	}
	slices.Sort(out)
	return out
}

// withGroup gives a handler the group in the path of the request, which this node must have.
func withGroup[Out any](s raftHandlers, serve func(w http.ResponseWriter, r *http.Request, group string) (Out, error)) answerer[Out] {
	return func(w http.ResponseWriter, r *http.Request) (nothing Out, _ error) {
		group := r.PathValue("group")
		if !slices.Contains(s.cfg.Store.Reader.Groups(), group) {
			return nothing, &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("this node has no Raft group %.130q: GET /v1/raft lists its groups", group)}
		}
		return serve(w, r, group)
	}
}
