package manager

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/leaderzone"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/placement/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// leadersIn returns the nodes in a zone that can lead a partition, whether they are up or not. The empty zone has none.
func leadersIn(state metadata.State, zone string, p *metadata.KindPartition) (nodes []uint64) {
	if zone == "" {
		return nil
	}
	for _, r := range p.Replicas {
		if n := state.Node(r.NodeId); n.GetZone() == zone && canLead(n, p.Kind) {
			nodes = append(nodes, r.NodeId)
		}
	}
	return nodes
}

// bindingZone returns the preferred zone if a partition can be led from there, and otherwise "".
func bindingZone(state metadata.State, preferred string, p *metadata.KindPartition) string {
	if len(leadersIn(state, preferred, p)) == 0 {
		return ""
	}
	return preferred
}

// mayLeadFrom reports whether a node can lead a kind's partitions and is in zone. An empty zone allows any zone.
func mayLeadFrom(zone string, n *metadata.Node, kind string) bool {
	return canLead(n, kind) && (zone == "" || n.GetZone() == zone)
}

// zoneCandidates returns, by group, the live nodes that could lead it from its kind's preferred zone. It leaves out
// partitions that are being split, because a new leader would start copying their keys all over again.
func zoneCandidates(state metadata.State) leaderzone.Candidates {
	candidates := leaderzone.Candidates{}
	isDead := func(id uint64) bool { return state.Node(id).GetState() != metadata.NodeAlive }
	for k := range state.Kinds() {
		zone := topicelections.LeaderZone(state, leaderzone.Kind(k.Name))
		if zone == "" {
			continue
		}
		for p := range state.KindPartitionsOf(k.Name) {
			if nodes := slices.DeleteFunc(leadersIn(state, zone, p), isDead); len(nodes) > 0 && !isSplitting(state, p) {
				candidates[k.Group(p).Name()] = nodes
			}
		}
	}
	return candidates
}

// zoneTransferAfter is how long a voter in the preferred zone must be healthy before it gets the leadership of the
// metadata. It doubles with each transfer, in case the voter can't keep the leadership.
var zoneTransferAfter = backoff.Policy{Min: 10 * time.Second, Max: 30 * time.Minute}

const (
	// zoneBackoffLifetime is the time without a transfer after which the backoff starts over.
	zoneBackoffLifetime = 12 * time.Hour
	// zoneLagTolerated is how far a voter may lag and still count as healthy.
	zoneLagTolerated = 200 * time.Millisecond
)

// zoneTransfer times the transfers of the metadata's leadership to the cluster's preferred zone.
type zoneTransfer struct {
	zone  string
	delay time.Duration
	last  time.Duration // when the last transfer began

	to    uint64        // the replica that would take over, or 0
	since time.Duration // when that replica was first seen healthy
}

// observe notes which replica could take over now, or 0, and reports whether a transfer begins.
func (z *zoneTransfer) observe(zone string, to uint64, now time.Duration) bool {
	if zone != z.zone || now-z.last > zoneBackoffLifetime {
		z.zone, z.delay = zone, zoneTransferAfter.Min
	}
	if to != z.to {
		z.to, z.since = to, now
	}
	if to == 0 || now < z.since+z.delay {
		return false
	}
	z.to, z.last, z.delay = 0, now, zoneTransferAfter.After(z.delay)
	return true
}

// moveToLeaderZone hands the leadership of the metadata to the cluster's preferred zone. It runs at every tick.
func (m *manager) moveToLeaderZone(ctx actor.Context) {
	zone := topicelections.LeaderZone(m.cache.state, leaderzone.Cluster())
	if zone == "" || m.handingOver || !m.isController() || m.cache.state.Node(m.cfg.NodeID).GetZone() == zone {
		m.zoneTransfer.observe(zone, 0, m.env.Boot())
		return
	}
	actors.Ask(ctx, m.cfg.Meta, &consensus.GetStatus{}, tickInterval, func(res any, _ error) {
		status, _ := res.(*consensus.Status)
		to := m.voterIn(zone, status)
		begins := m.zoneTransfer.observe(zone, to.GetReplica(), m.env.Boot())
		if !begins {
			return
		}
		m.log.Info("transferring the leadership of the metadata to the preferred zone", zap.String("zone", zone), zap.Uint64("to", to.GetNodeId()))
		actors.Ask(ctx, m.cfg.Meta, &consensus.TransferLeadership{ToReplica: to.GetReplica()}, m.cfg.RequestTimeout, func(res any, err error) {
			if _, err := consensus.Reply[*consensus.LeadershipTransferred](res, err); err != nil {
				m.log.Warn("leadership of the metadata not transferred, trying again", zap.Uint64("to", to.GetNodeId()), zap.Error(err))
			}
		})
	})
}

// voterIn returns a healthy voter of the metadata in a zone, or nil.
func (m *manager) voterIn(zone string, status *consensus.Status) *consensus.Peer {
	for _, p := range status.GetProgress() {
		n := m.cache.state.Node(p.GetPeer().GetNodeId())
		keepsUp := p.GetMatch() > 0 && !p.GetSnapshotting() && p.GetLagMs() <= zoneLagTolerated.Milliseconds()
		if n.GetZone() == zone && keepsUp && !p.GetLearner() && m.mayTakeOver(n) && !m.monitor.slow.has(n.NodeId) && m.exits.presence(n) == topicelections.Up {
			return p.GetPeer()
		}
	}
	return nil
}
