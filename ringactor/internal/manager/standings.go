package manager

import (
	"maps"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// slowNodes lists the live members that would delay writes as leaders. It is immutable.
type slowNodes = map[uint64]leaderrank.Slowness

func slowNodesOf(view membership.View) slowNodes {
	var tagged []uint64
	for id, m := range view {
		if m.Tags[leaderrank.TagSlow] != "" {
			tagged = append(tagged, id)
		}
	}
	slices.Sort(tagged)
	slow := slowNodes{}
	for _, id := range tagged {
		if s := leaderrank.SlownessOf(view[id].GetTags()); s.Delay > 0 && view[id].Up() {
			slow[id] = s
		}
	}
	return slow
}

// standings is what the metadata and the membership say about who should lead the Raft groups. It is immutable.
type standings struct {
	self    uint64
	state   metadata.State
	level   uint32 // the feature level of all nodes
	members membership.View
	slow    slowNodes
}

// of implements [leaderrank.Standings.Of].
func (s standings) of(group string, node uint64) leaderrank.Standing {
	n := s.state.Node(node)
	standing := leaderrank.Standing{Zone: n.GetZone(), Slowness: s.slow[node], Absent: node != s.self && s.members != nil && !s.members[node].Up()}
	var zone string
	id, _ := partition.ParseGroup(group)
	switch p := s.state.KindPartition(id.Kind, id.Partition); {
	case group == actors.GroupMeta:
		standing.Absent = standing.Absent || node != s.self && n.GetState() != metadata.NodeAlive
		standing.Draining, zone = n.GetDrain(), topicelections.LeaderZone(s.state, leaderrank.Cluster())
	case p != nil:
		standing.Draining = n.GetDrain() && runsKind(n, id.Kind)
		standing.Eager = followsOwners(s.state.Kind(id.Kind), s.level)
		standing.Owner = standing.Eager && p.Owner == node
		if !isSplitting(s.state, p) { // a new leader would start copying the keys all over again
			zone = topicelections.LeaderZone(s.state, leaderrank.Kind(id.Kind))
		}
	}
	standing.Outside = zone != "" && n.GetZone() != zone
	return standing
}

// publishStandings tells the hosting, which moves the leaderships of all Raft groups, how the nodes rank.
func (m *manager) publishStandings(ctx actor.Context) {
	before := m.standings
	m.standings = standings{self: m.cfg.NodeID, state: m.cache.state, members: m.monitor.view, slow: m.monitor.slow}
	m.standings.level = m.cache.state.MinFeatureLevel()
	ctx.Send(m.cfg.Groups, &leaderrank.Standings{Of: m.standings.of, SlownessChanged: !maps.Equal(before.slow, m.standings.slow), LeadsMetadata: m.isController()})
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
