package manager

import (
	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// handOver gives the leadership of the metadata group to another node if this node leads it, and is draining or slow.
// The groups of kinds do the same themselves: see [consensus.HostedReplica].
func (m *manager) handOver(ctx actor.Context) {
	drains := m.cache.state.Node(m.cfg.NodeID).GetDrain()
	if m.handingOver || !m.isController() || !drains && !m.monitor.slow.has(m.cfg.NodeID) {
		return
	}
	m.handingOver = true
	actors.Ask(ctx, m.cfg.Meta, &consensus.GetStatus{}, m.cfg.RequestTimeout, func(res any, err error) {
		status, err := consensus.Reply[*consensus.Status](res, err)
		to := m.successor(status, m.monitor.slow)
		if to == nil && drains {
			to = m.successor(status, slowNodes{})
		}
		if err != nil || to == nil {
			m.handingOver = false
			return
		}
		m.log.Info("transferring the leadership of the metadata because this node drains or is slow", zap.Uint64("to", to.GetNodeId()))
		actors.Ask(ctx, m.cfg.Meta, &consensus.TransferLeadership{ToReplica: to.GetReplica()}, m.cfg.RequestTimeout, func(res any, err error) {
			m.handingOver = false
			if _, err := consensus.Reply[*consensus.LeadershipTransferred](res, err); err != nil {
				m.log.Warn("leadership of the metadata not transferred, trying again", zap.Uint64("to", to.GetNodeId()), zap.Error(err))
			}
		})
	})
}

// successor returns the voter with the most log entries whose node runs, doesn't drain and isn't slow, or nil.
func (m *manager) successor(status *consensus.Status, slow slowNodes) *consensus.Peer {
	var best *consensus.Progress
	for _, p := range status.GetProgress() {
		n := m.cache.state.Node(p.GetPeer().GetNodeId())
		if p.GetLearner() || !p.GetRecentActive() || !m.mayTakeOver(n) || slow.has(n.NodeId) {
			continue
		}
		if best == nil || p.GetMatch() > best.GetMatch() {
			best = p
		}
	}
	return best.GetPeer()
}

// mayTakeOver reports whether a node is fit to lead the metadata. Callers also rule out slow nodes, which would
// hand the leadership back.
func (m *manager) mayTakeOver(n *metadata.Node) bool {
	return n.GetState() == metadata.NodeAlive && !n.Drain && m.monitor.isUp(n)
}

// publishDraining tells the autopilot, which chooses the metadata group's voters, which nodes are draining.
func (m *manager) publishDraining() {
	if m.cfg.Draining == nil {
		return
	}
	var draining []uint64
	for n := range m.cache.state.Nodes() {
		if n.Drain {
			draining = append(draining, n.NodeId)
		}
	}
	m.cfg.Draining.Set(draining)
}
