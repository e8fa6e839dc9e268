package raftactor

import (
	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/messages/handover"
)

const removedProblem = "this node was removed from its group: to join again, start it with an empty data directory"

// drain begins to refuse proposals, so that the node can stop without leaving the outcome of any unknown.
func (g *group) drain(from *actor.PID) {
	g.proposals.draining = true
	g.drainWaiter = from
}

// reportDrained answers the node once no proposal is open. A replica with open ones gets ticks, so this is called again soon.
func (g *group) reportDrained(ctx actor.Context) {
	if g.drainWaiter != nil && g.proposals.idle() && g.forwarder.inFlight == 0 {
		g.reply(ctx, g.drainWaiter, &handover.Drained{})
		g.drainWaiter = nil
	}
}

// refuseWhileDraining tells a follower that this replica doesn't lead, because it then keeps the proposal for the next leader.
func (ps *proposals) refuseWhileDraining(ctx actor.Context, p *proposal) {
	code := consensus.CodeShuttingDown
	if p.forwarded {
		code = consensus.CodeNotLeader
	}
	ps.fail(ctx, p.from, code, "node %d is shutting down", ps.cfg.NodeID)
}

// noteRemoval takes the node's word for a removal. Raft sends nothing to a removed replica, so its own log may never say so.
func (g *group) noteRemoval(ctx actor.Context, m *handover.Removed) {
	if g.phase != running {
		return
	}
	known := g.isRemoved()
	g.removedAt = m.Index
	if known || !g.isRemoved() {
		return
	}
	g.log.Warn(removedProblem, zap.Uint64("index", m.Index))
	_ = g.node.ForgetLeader() // it never fails
	g.scheduleFlush(ctx)
}

// isRemoved reports whether the replica was removed, and has not been added again.
func (g *group) isRemoved() bool {
	return g.removedAt != 0 && (g.applied <= g.removedAt || !g.config.Member(g.cfg.Replica))
}

// needsLeader reports whether a replica can't answer a request on its own.
func needsLeader(r request) bool {
	switch m := r.message.(type) {
	case *consensus.TakeSnapshot:
		return false
	case *consensus.Query:
		return !m.GetStale()
	}
	return true
}
