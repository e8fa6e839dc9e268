package survey

import (
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/client"
)

var groupStates = []client.GroupState{
	client.GroupHealthy, client.GroupMoving, client.GroupUnderReplicated, client.GroupLeaderless, client.GroupLost, client.GroupUnknown,
}

// partitionStates ends with the worst state.
var partitionStates = []client.PartitionState{
	client.PartitionHealthy, client.PartitionMoving, client.PartitionUnderReplicated, client.PartitionMoveStuck,
	client.PartitionUnknown, client.PartitionBelowMinimum, client.PartitionOffline,
}

// meters show the controller's last view. On other nodes the gauges are 0.
type meters struct {
	source        actors.Metrics
	log           *zap.Logger
	views         actors.Counter
	refused       actors.Counter
	lost          int // partitions, as last logged
	hasSeenLedger bool
}

func newMeters(s *actors.System) meters {
	m := meters{
		source:  s.Metrics(),
		log:     s.Log().Named("health"),
		views:   s.Metrics().Counter("rivven_health_views_total", "Views of all groups that this node has collected."),
		refused: s.Metrics().Counter("rivven_health_refused_total", "Requests for views and reports, and problems, that were beyond their limits."),
	}
	m.set(nil, nil, nil)
	m.showZones(nil)
	return m
}

func (m *meters) show(v *View) {
	m.views.Add(1)
	if v.Meta(v.self).GetRole() == consensus.RoleLeader {
		m.showLedger(v.ledger)
		m.set(v.Groups, v.tracked, v.Diagnosis("").Findings)
		m.showZones(v.Zones())
	} else {
		m.showLedger(nil)
		m.set(nil, nil, nil)
		m.showZones(nil)
	}
}

func (m *meters) set(groups []*Group, topics []*trackedTopic, findings []client.Finding) {
	for _, state := range groupStates {
		m.source.Gauge("rivven_health_groups", "Raft groups of the cluster by state. Only the controller reports them.", "state", string(state)).
			Set(float64(count(groups, func(g *Group) bool { return g.State == state })))
	}
	for _, state := range partitionStates {
		m.source.Gauge("rivven_health_topic_partitions", "Partitions of tracked topics by state. Only the controller reports them.", "state", string(state)).
			Set(float64(countPartitions(topics, state)))
	}
	for _, cause := range client.Causes {
		if !m.hasSeries(cause) {
			continue
		}
		m.source.Gauge("rivven_health_findings", "Findings of the status by cause. Only the controller reports them.", "cause", string(cause)).
			Set(float64(count(findings, func(f client.Finding) bool { return f.Cause == cause })))
	}
	lost := count(groups, func(g *Group) bool { return g.Kind != nil && g.State == client.GroupLost })
	m.source.Gauge("rivven_ring_kind_partitions_lost", "Partitions of kinds that have lost their quorum. Only the controller reports them.").Set(float64(lost))
	if lost > m.lost {
		m.log.Warn("partitions have lost their quorum, see rivven-node status", zap.Int("partitions", lost))
	}
	m.lost = lost
}
