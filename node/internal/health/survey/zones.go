package survey

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// The values of client.ZoneNote.Reason.
const (
	dependsOnZone   = "depends_on_zone"
	zoneMissing     = "zone_missing"
	preferenceUnmet = "preference_unmet"
	sharesRack      = "shares_rack"
)

// maxNotedZones bounds the zones with a note for the same reason.
const maxNotedZones = 16

func (c *collection) readLeaderZones(next func()) {
	c.view.leaderZones = map[string]string{}
	var readAfter func(key string)
	readAfter = func(key string) {
		read(c, &metadata.ListConfig{Prefix: leaderrank.ZonePrefix, After: key}, func(list *metadata.ConfigList, _ uint64) {
			for _, entry := range list.GetEntries() {
				c.view.leaderZones[entry.GetKey()] = string(entry.GetValue())
			}
			if list.GetMore() && len(list.GetEntries()) > 0 {
				readAfter(last(list.GetEntries()).GetKey())
				return
			}
			next()
		})
	}
	readAfter("")
}

// BalancePaused reports whether an operator has paused the moves for balance.
func (v *View) BalancePaused() bool {
	_, paused := v.leaderZones[leaderrank.PauseKey]
	return paused
}

// Zones returns the preferred zones and the notes about zones, or nil if there are neither.
func (v *View) Zones() *client.Zones {
	if v.Err != nil {
		return nil
	}
	zones := &client.Zones{}
	for _, key := range slices.Sorted(maps.Keys(v.leaderZones)) {
		if target, ok := leaderrank.TargetOf(key); ok {
			zones.Preferred = append(zones.Preferred, client.LeaderZone{Scope: target.Scope, Name: target.Name, Zone: v.leaderZones[key]})
		}
	}
	if len(v.nodesWhere(func(n *node) bool { return n.zone() != "" })) > 0 {
		zones.Notes = slices.Concat(v.dependenceNotes(), v.missingZoneNotes())
	}
	zones.Notes = append(zones.Notes, v.rackNotes()...)
	if len(zones.Preferred) > 0 {
		zones.Notes = slices.Concat(zones.Notes, v.preferenceNotes(), v.unknownTargetNotes(zones.Preferred))
	}
	if len(zones.Preferred)+len(zones.Notes) == 0 {
		return nil
	}
	return zones
}

func (n *node) zone() string { return n.record.GetZone() }

// nodesWhere returns the registered nodes that match and haven't left.
func (v *View) nodesWhere(matches func(*node) bool) (ids []uint64) {
	for _, n := range v.nodes {
		if n.record != nil && n.record.GetState() != metadata.NodeLeft && matches(n) {
			ids = append(ids, n.id)
		}
	}
	return ids
}

// zonesOf returns the zones of some nodes, each once.
func (v *View) zonesOf(nodes []uint64) []string { return v.appendZones(nil, nodes) }

func (v *View) appendZones(zones []string, nodes []uint64) []string {
	for _, id := range nodes {
		if zone := v.node(id).zone(); zone != "" && !slices.Contains(zones, zone) {
			zones = append(zones, zone)
		}
	}
	return zones
}

// zoneTally collects the groups and the partitions of topics that a note is about.
type zoneTally struct {
	groups     []*Group
	partitions []*metadata.Partition
}

func (t *zoneTally) String() string {
	var parts []string
	if len(t.groups) > 0 {
		parts = append(parts, fmt.Sprintf("%s (such as %s)", groupCount(len(t.groups)), t.groups[0].title()))
	}
	if len(t.partitions) > 0 {
		first := t.partitions[0]
		parts = append(parts, fmt.Sprintf("%s (such as %s/%d)", plural.Of(len(t.partitions), "topic partition"), first.GetTopic(), first.GetPartition()))
	}
	return strings.Join(parts, " and ")
}

// zoneTallies is keyed by zone.
type zoneTallies map[string]*zoneTally

func (z zoneTallies) of(zone string) *zoneTally {
	if z[zone] == nil {
		z[zone] = &zoneTally{}
	}
	return z[zone]
}

func (t *zoneTally) addGroup(g *Group)                  { t.groups = append(t.groups, g) }
func (t *zoneTally) addPartition(p *metadata.Partition) { t.partitions = append(t.partitions, p) }

// notes returns a note for each zone.
func (z zoneTallies) notes(reason string, describe func(zone string, affected *zoneTally) (message, step string)) (notes []client.ZoneNote) {
	for _, zone := range slices.Sorted(maps.Keys(z))[:min(len(z), maxNotedZones)] {
		note := client.ZoneNote{Reason: reason, Zone: zone, Kinds: kindsOf(z[zone].groups)}
		for _, p := range z[zone].partitions {
			note.Topics = append(note.Topics, p.GetTopic())
		}
		note.Topics = slices.Compact(note.Topics)
		note.Message, note.NextStep = describe(zone, z[zone])
		notes = append(notes, note)
	}
	return notes
}

// dependenceNotes finds the zones without which a group has no quorum, or a topic too few replicas to take writes.
// It judges only where the replicas are, because the findings already name the replicas that are down.
func (v *View) dependenceNotes() []client.ZoneNote {
	needed := zoneTallies{}
	for _, g := range v.Groups {
		for _, zone := range v.zonesOf(nodeIDs(g.members(), atLeast(dataLost))) {
			if !g.hasQuorum(func(m member) bool { return m.node.zone() != zone }) {
				needed.of(zone).addGroup(g)
			}
		}
	}
	var zones []string
	for _, t := range v.Topics {
		minimum := 1
		if t.GetTopic().GetTracked() {
			minimum = max(1, int(t.GetTopic().GetMinIsr()))
		}
		for _, p := range t.GetPartitions() {
			zones = v.appendZones(zones[:0], p.GetReplicas())
			for _, zone := range zones {
				if count(p.GetReplicas(), func(id uint64) bool { return v.node(id).zone() != zone }) < minimum {
					needed.of(zone).addPartition(p)
				}
			}
		}
	}
	step := "to survive that, run nodes in at least three zones"
	if len(v.zonesOf(v.nodesWhere((*node).takesReplicas))) >= 3 {
		step = `check the number of replicas and their nodes with "rivven-node partitions explain NAME", or with "rivven-node raft status"`
	}
	return needed.notes(dependsOnZone, func(zone string, affected *zoneTally) (string, string) {
		return fmt.Sprintf("a failure of zone %s would stop %v", clip(zone), affected), step
	})
}

func (v *View) missingZoneNotes() []client.ZoneNote {
	nodes := v.nodesWhere(func(n *node) bool { return n.zone() == "" })
	if len(nodes) == 0 {
		return nil
	}
	return []client.ZoneNote{{
		Reason: zoneMissing, Message: "the zone of " + plural.Nodes(nodes) + " is unknown", NextStep: "give every node the setting zone",
	}}
}

// preferenceNotes finds the leaders that are outside of their preferred zones.
func (v *View) preferenceNotes() []client.ZoneNote {
	elsewhere, lacksReplica := zoneTallies{}, map[string]bool{}
	valueOf := func(key string) string { return v.leaderZones[key] }
	for _, g := range v.filter(func(g *Group) bool { return (g.Kind != nil || g.Name == actors.GroupMeta) && g.works() }) {
		target := leaderrank.Cluster()
		if g.Kind != nil {
			target = leaderrank.Kind(g.Kind.GetName())
		}
		if zone := target.Zone(valueOf); zone != "" && g.leader.node.zone() != zone {
			elsewhere.of(zone).addGroup(g)
			lacksReplica[zone] = lacksReplica[zone] || !slices.Contains(v.zonesOf(nodeIDs(g.wanted, atLeast(dataLost))), zone)
		}
	}
	for _, t := range v.Topics {
		zone := leaderrank.Topic(t.GetTopic().GetName()).Zone(valueOf)
		for _, p := range t.GetPartitions() {
			if leader := p.GetLeader(); zone != "" && leader != 0 && leader != p.GetPreferredLeader() && v.node(leader).zone() != zone {
				elsewhere.of(zone).addPartition(p)
				lacksReplica[zone] = lacksReplica[zone] || !slices.Contains(v.zonesOf(p.GetReplicas()), zone)
			}
		}
	}
	return elsewhere.notes(preferenceUnmet, func(zone string, affected *zoneTally) (string, string) {
		obstacle, step := v.obstacleIn(zone, lacksReplica[zone])
		return fmt.Sprintf("zone %s should lead %v, but %s", clip(zone), affected, obstacle), step
	})
}

// obstacleIn says why leaders aren't in their preferred zone, and what to do about it.
func (v *View) obstacleIn(zone string, lacksReplica bool) (obstacle, step string) {
	nodes := v.nodesWhere(func(n *node) bool { return n.zone() == zone })
	switch {
	case len(nodes) == 0:
		known := strings.Join(v.zonesOf(v.nodesWhere((*node).mayRun)), ", ")
		return fmt.Sprintf("it has no nodes (zones with nodes: %s)", cmp.Or(clip(known), "none")),
			`start nodes there, or choose another zone with "rivven-node partitions prefer-zone"`
	case !slices.ContainsFunc(nodes, func(id uint64) bool { return v.node(id).takesReplicas() }):
		return "its nodes are down, drain or have the weight 0", "bring back " + plural.Nodes(nodes)
	case lacksReplica:
		return "it lacks a voting replica of at least one", "raise the number of replicas, or raft.target_voters for the metadata"
	}
	return "other zones still do", "wait a minute, or up to half an hour after repeated failures; then check the health and the program of " + plural.Nodes(nodes)
}

// unknownTargetNotes finds the preferences for kinds and topics that don't exist, whose names may be misspelled.
func (v *View) unknownTargetNotes(preferred []client.LeaderZone) []client.ZoneNote {
	exists := map[leaderrank.Target]bool{leaderrank.Cluster(): true}
	for _, k := range v.Kinds {
		exists[leaderrank.Kind(k.GetKind().GetName())] = true
	}
	for _, t := range v.Topics {
		exists[leaderrank.Topic(t.GetTopic().GetName())] = true
	}
	var unknown []string
	for _, p := range preferred {
		if target := (leaderrank.Target{Scope: p.Scope, Name: p.Name}); !exists[target] {
			unknown = append(unknown, target.String())
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	return []client.ZoneNote{{
		Reason: preferenceUnmet, Message: "a zone is preferred for something that doesn't exist: " + clip(strings.Join(unknown, ", ")),
		NextStep: `create it, or remove the preference as "rivven-node partitions prefer-zone --help" describes`,
	}}
}

// showZones sets the gauge of notes. zones may be nil.
func (m *meters) showZones(zones *client.Zones) {
	notes := 0
	if zones != nil {
		notes = len(zones.Notes)
	}
	m.source.Gauge("rivven_health_zone_notes", "Notes of the status about zones. Only the controller reports them.").Set(float64(notes))
}
