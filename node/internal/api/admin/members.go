package admin

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/internal/health/diagnose"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// drainMember marks a node as draining. The partition manager then moves its replicas and its leaderships.
func (s memberHandlers) drainMember(w http.ResponseWriter, r *http.Request, id uint64) (*client.DrainStatus, error) {
	return s.setDrain(w, r, id, true)
}

func (s memberHandlers) undrainMember(w http.ResponseWriter, r *http.Request, id uint64) (*client.DrainStatus, error) {
	return s.setDrain(w, r, id, false)
}

func (s memberHandlers) setDrain(w http.ResponseWriter, r *http.Request, id uint64, drain bool) (*client.DrainStatus, error) {
	n, err := s.registeredNode(r.Context(), id)
	if err != nil {
		return nil, err
	}
	if drain {
		if err := s.checkOthersStay(r.Context(), n.GetNodeId()); err != nil {
			return nil, err
		}
	}
	if n.GetDrain() != drain {
		command := &metadata.UpdateNode{NodeId: n.GetNodeId(), Generation: n.GetGeneration(), Drain: &drain}
		if _, err := backend.Propose[*metadata.NodeChanged](r.Context(), s.backend, command); err != nil {
			return nil, err
		}
		s.log.Info("drain of a node changed", zap.Uint64("node_id", n.GetNodeId()), zap.Bool("drain", drain), zap.String("client", r.RemoteAddr))
		status, err := s.getDrain(w, r, id)
		return status, afterEffect(fmt.Sprintf("the change to the drain of node %d is stored", id), err)
	}
	return s.getDrain(w, r, id)
}

// checkOthersStay refuses the drain of the last node, which could never end.
func (s memberHandlers) checkOthersStay(ctx context.Context, id uint64) error {
	nodes, err := backend.Query[*metadata.NodeList](ctx, s.backend, &metadata.ListNodes{}, false)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(nodes.GetNodes(), func(n *metadata.Node) bool { return n.GetNodeId() != id && !n.GetDrain() }) {
		return nil
	}
	reason := "it is the only node: add another one first; a restart needs no drain"
	if len(nodes.GetNodes()) > 1 {
		reason = `all other nodes drain: add a node, or end a drain with "rivven-node members undrain"`
	}
	return &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf("node %d can't be drained, because %s", id, reason)}
}

// registeredNode returns a node as the metadata has it.
func (s memberHandlers) registeredNode(ctx context.Context, id uint64) (*metadata.Node, error) {
	nodes, err := backend.Query[*metadata.NodeList](ctx, s.backend, &metadata.ListNodes{}, false)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(nodes.GetNodes(), func(n *metadata.Node) bool { return n.GetNodeId() == id })
	if i < 0 {
		return nil, &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("node %d does not belong to this cluster", id)}
	}
	return nodes.GetNodes()[i], nil
}

// getDrain returns what the node still has, whether it drains or not.
func (s memberHandlers) getDrain(_ http.ResponseWriter, r *http.Request, id uint64) (*client.DrainStatus, error) {
	n, err := s.registeredNode(r.Context(), id) // a linearizable read: this node's replica then has all earlier moves
	if err != nil {
		return nil, err
	}
	o := s.cluster.overview(r.Context())
	if o.err != nil {
		return nil, o.err
	}
	out := client.DrainStatus{Node: n.GetNodeId(), Draining: n.GetDrain()}
	led := s.countHoldings(r.Context(), o, &out)
	out.Leaders += led
	facts := o.view.Facts()
	out.VoteNeeded = isVoteNeeded(facts.Nodes, out.Node)
	out.Done = out.Draining && out.Replicas == 0 && out.Leaders == 0 && out.Dropping == 0 && !out.VoteNeeded
	for _, f := range diagnose.Diagnose(facts).Findings {
		if f.Cause == client.CauseMoveBlocked && slices.Contains(f.Nodes, out.Node) {
			out.Blocked = f.Message + ": " + f.NextStep
		}
	}
	s.addBytes(r, o, &out)
	return &out, nil
}

// isVoteNeeded reports whether a node that drains votes in the metadata group, and the voters that
// don't drain are no majority.
func isVoteNeeded(nodes []diagnose.Node, id uint64) bool {
	margin, votes := 0, false
	for i := range nodes {
		switch n := &nodes[i]; {
		case n.Voter && n.Drains:
			margin--
			votes = votes || n.ID == id
		case n.Voter:
			margin++
		}
	}
	return votes && margin <= 0
}

// countHoldings counts the replicas of a node, and the partitions of topics that it leads. It returns the number of Raft groups that the
// node leads.
func (s memberHandlers) countHoldings(ctx context.Context, o *overview, out *client.DrainStatus) int {
	topics := o.view.TopicHoldings(out.Node)
	out.Replicas, out.Leaders, out.Dropping, out.Progress = topics.Replicas, topics.Leaders, topics.Dropping, topics.Progress
	groups := []string{s.cfg.PIDs.Meta.GetId()}
	for _, k := range o.kinds {
		for _, p := range k.GetPartitions() {
			wanted := slices.ContainsFunc(p.GetReplicas(), func(r *metadata.KindReplica) bool { return r.GetNodeId() == out.Node })
			leaves := p.GetSettledVersion() < p.GetVersion() && (p.GetReason() == placement.NodeDrained.String() || p.GetReason() == placement.ReplicaSurplus.String())
			if wanted || leaves {
				out.Replicas++
				groups = append(groups, actors.RaftName(k.GetKind().Group(p).Name()))
			}
		}
	}
	i := slices.IndexFunc(o.members, func(m *membership.Member) bool { return m.GetNodeId() == out.Node })
	if i < 0 || !o.members[i].Up() {
		return 0
	}
	return s.countLed(ctx, o.members[i], groups)
}

// countLed returns how many of the groups a member leads.
func (s memberHandlers) countLed(ctx context.Context, m *membership.Member, groups []string) int {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	led := 0
	for _, status := range s.cluster.statuses(ctx, len(groups), leaderWorkers, func(i int) (*membership.Member, string) { return m, groups[i] }) {
		if status.GetRole() == consensus.RoleLeader {
			led++
		}
	}
	return led
}

// removeMember removes a node that has stopped from the metadata. It refuses a node that still has replicas, because their data could be
// lost.
func (s memberHandlers) removeMember(_ http.ResponseWriter, r *http.Request, id uint64) (none, error) {
	n, err := s.registeredNode(r.Context(), id)
	if err != nil {
		return nil, err
	}
	members, err := s.cluster.members(r.Context())
	if err != nil {
		return nil, err
	}
	refused := func(format string, args ...any) error {
		return &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf(format, args...)}
	}
	if slices.ContainsFunc(members.GetMembers(), func(m *membership.Member) bool { return m.GetNodeId() == id && m.Up() }) {
		return nil, refused(`node %d runs: drain it with "rivven-node members drain %d", stop it, and then remove it`, id, id)
	}
	o := s.cluster.overview(r.Context())
	if o.err != nil {
		return nil, o.err
	}
	held := client.DrainStatus{Node: id}
	s.countHoldings(r.Context(), o, &held)
	if n.GetDrain() && held.Progress != "" {
		return nil, refused("node %d still has replicas of %s, whose data could be lost: its drain waits for %s", id, plural.Of(held.Replicas, "partition"), held.Progress)
	}
	if held.Replicas > 0 {
		return nil, refused(`node %d still has replicas of %s, whose data could be lost: move them to other nodes first, with "rivven-node members drain %d"`, id, plural.Of(held.Replicas, "partition"), id)
	}
	return nil, s.server().removeAndPropose(r.Context(), id, &metadata.DeregisterNode{NodeId: id, Generation: n.GetGeneration()})
}
