package survey

import (
	"cmp"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// A node of StartRaft has neither a membership nor metadata. In its view, its single group takes the place of the metadata,
// and the members are the nodes of that group's replicas.

// SingleGroup returns the name of a node's own group, or "" if that is the metadata.
func SingleGroup(own *actor.PID) string {
	if name, ok := strings.CutPrefix(own.GetId(), actors.RaftPrefix); ok && name != actors.GroupMeta {
		return name
	}
	return ""
}

// ownGroup returns the name of the first of the view's groups.
func (v *View) ownGroup() string { return cmp.Or(v.singleGroup, actors.GroupMeta) }

func (c *collection) singleGroupSteps() []func(next func()) {
	return []func(next func()){c.readReplicas, c.askMetadataReplicas, c.noteAnswers, c.askForProblems, c.judgeAndRecheck}
}

func (c *collection) readReplicas(next func()) {
	askStatus(c.ctx, c.cfg.Meta, func(st *consensus.Status, err error) {
		if st == nil {
			c.view.Err = &client.Error{Code: client.CodeUnavailable, Message: "this node's replica does not answer", Cause: err}
		}
		for _, p := range slices.Concat(st.GetVoters(), st.GetLearners()) {
			c.view.addNode(p.GetNodeId()).member = &membership.Member{NodeId: p.GetNodeId(), Address: p.GetAddress(), State: membership.StateAlive}
		}
		next()
	})
}

// noteAnswers counts a node as dead if its replica has not answered, because nothing else watches it.
func (c *collection) noteAnswers(next func()) {
	v := c.view
	v.index = v.metadataCommit() // the view contains no state that could be behind
	for _, n := range v.nodes {
		n.reported = n.meta != nil
		if n.member == nil {
			continue
		}
		if n.meta == nil {
			n.member.State = membership.StateDead
		}
		v.Members = append(v.Members, n.member)
	}
	next()
}

// askForProblems gets what the nodes have reported, such as a budget that is nearly used up. A raftnode makes no report.
func (c *collection) askForProblems(next func()) {
	c.eachNode(func(n *node) bool { return n.meta != nil }, func(n *node, done func()) { c.askForReport(n, "", done) }, next)
}
