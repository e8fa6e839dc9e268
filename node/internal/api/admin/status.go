package admin

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/status/schema"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/internal/backup"
	"github.com/hupe1980/rivven-cluster/node/internal/health/survey"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// getStatus also answers if the node has not joined a cluster, or has lost its quorum or its leader: the diagnosis says so.
func (s statusHandlers) getStatus(_ http.ResponseWriter, r *http.Request) (*client.Status, error) {
	detail, err := statusDetailOf(r)
	if err != nil {
		return nil, err
	}
	o := s.cluster.overview(r.Context())
	if o.view == nil {
		return nil, o.err
	}
	diagnosis := s.cluster.diagnose(o, s.server().mayReadStates(r))
	own := o.view.Meta(s.cfg.Self.ID)
	if o.err != nil && (own == nil || diagnosis.Verdict != client.VerdictUnavailable) {
		return nil, o.err
	}
	status := client.Status{
		ClusterID: s.cfg.Self.ClusterID(), Leader: own.GetLeader().GetNodeId(), Term: own.GetTerm(), Diagnosis: diagnosis,
		Nodes: []client.Node{}, Topics: []client.TopicStatus{}, Kinds: []client.KindStatus{}, Redundancy: o.view.Redundancy(),
		Zones: o.view.Zones(), BalancePaused: o.view.BalancePaused(),
	}
	status.Backup, _ = backend.AskReplica[*client.BackupStatus](r.Context(), s.backend, backupHandlers(s).backupActor(), &backup.GetStatus{}) // the status is wanted most when parts fail
	status.Notes = o.view.Notes()
	draining := map[uint64]bool{}
	for _, n := range o.nodes {
		draining[n.GetNodeId()] = n.GetDrain()
	}
	for _, m := range o.members {
		raft := o.view.Meta(m.GetNodeId())
		status.Nodes = append(status.Nodes, client.Node{
			ID: m.GetNodeId(), Name: m.GetName(), Address: m.GetAddress(), GossipAddress: m.GetGossipAddress(), Draining: draining[m.GetNodeId()],
			State: survey.StateName(m.GetState()), RaftRole: roleName(raft.GetRole()), AppliedIndex: raft.GetApplied(),
		})
	}
	addUnseen(&status, o.nodes)
	if s.dev != nil {
		adviseForDev(&status.Diagnosis)
	}
	detail.addTopics(&status, o.view)
	for _, k := range o.kinds {
		kind := kindStatusOf(k)
		kind.Groups, kind.SplitProblem = survey.Count(o.view.Partitions(kind.Name)), o.view.SplitProblem(k)
		status.Kinds = append(status.Kinds, kind)
	}
	return &status, nil
}

// addUnseen lists the registered nodes that the membership lacks. A node that has restarted has never seen one that was down
// by then, and would otherwise report "2 of 2 alive" for a cluster of three.
func addUnseen(status *client.Status, registered []*metadata.Node) {
	isListed := map[uint64]bool{}
	for i := range status.Nodes {
		isListed[status.Nodes[i].ID] = true
	}
	for _, n := range registered {
		if isListed[n.GetNodeId()] {
			continue
		}
		state := client.StateUnknown
		if n.GetState() == metadata.NodeState_NODE_STATE_LEFT {
			state = client.StateLeft
		}
		status.Nodes = append(status.Nodes, client.Node{
			ID: n.GetNodeId(), Name: n.GetName(), Address: n.GetAddress(), GossipAddress: n.GetGossipAddress(), Draining: n.GetDrain(),
			State: state, RaftRole: client.RoleUnknown,
		})
	}
	slices.SortFunc(status.Nodes, func(a, b client.Node) int { return cmp.Compare(a.ID, b.ID) })
}

func (s statusHandlers) getPrograms(_ http.ResponseWriter, r *http.Request) (*schema.Programs, error) {
	o := s.cluster.overview(r.Context())
	if o.err != nil {
		return nil, o.err
	}
	return new(o.view.Programs()), nil
}

func (s statusHandlers) getMembers(_ http.ResponseWriter, r *http.Request) (*client.Members, error) {
	members, err := s.cluster.members(r.Context())
	if err != nil {
		return nil, err
	}
	out := client.Members{Self: members.GetSelf(), Members: []client.Member{}}
	for _, m := range members.GetMembers() {
		out.Members = append(out.Members, memberOf(m))
	}
	return &out, nil
}

func memberOf(m *membership.Member) client.Member {
	tags := m.GetTags()
	if tags == nil {
		tags = map[string]string{}
	}
	return client.Member{
		ID: m.GetNodeId(), Name: m.GetName(), Address: m.GetAddress(), GossipAddress: m.GetGossipAddress(),
		State: survey.StateName(m.GetState()), Generation: m.GetGeneration(), Incarnation: m.GetIncarnation(),
		Tags: tags, RTTMicros: m.GetRttUs(),
	}
}

const maxRingKeyBytes = 1024

// getKeyOwner answers from the hash ring of this node.
func (s statusHandlers) getKeyOwner(_ http.ResponseWriter, r *http.Request) (*client.Member, error) {
	key := r.URL.Query().Get("key")
	if !r.URL.Query().Has("key") || len(key) > maxRingKeyBytes {
		return nil, invalid("parameter key is missing or has %d bytes: want at most %d", len(key), maxRingKeyBytes)
	}
	owner, err := s.cfg.KeyOwner(key)
	if err != nil {
		return nil, &client.Error{Code: client.CodeUnavailable, Message: "the hash ring has no members yet: the node is starting, see /readyz?verbose", Cause: err}
	}
	return new(memberOf(owner)), nil
}

func roleName(r consensus.Role) client.Role {
	switch r {
	case consensus.RoleLeader:
		return client.RoleLeader
	case consensus.RoleFollower:
		return client.RoleFollower
	case consensus.RoleCandidate:
		return client.RoleCandidate
	case consensus.RolePreCandidate:
		return client.RolePreCandidate
	case consensus.RoleLearner:
		return client.RoleLearner
	case consensus.RoleObserver:
		return client.RoleObserver
	}
	return client.RoleUnknown
}
