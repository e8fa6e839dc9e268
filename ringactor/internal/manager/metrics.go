package manager

import (
	"maps"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

type instruments struct {
	source                                  actors.Metrics
	topics, partitions, led, servers, stuck actors.Gauge
	loads, withheld, invalidMembers         actors.Counter
	observed                                *metadata.State // the state that the gauges show
	kinds                                   []string        // the kinds that the gauges show
}

func newInstruments(m actors.Metrics) instruments {
	return instruments{
		source:         m,
		topics:         m.Gauge("rivven_ring_topics", "Topics in the metadata."),
		partitions:     m.Gauge("rivven_ring_partitions", "Partitions in the metadata."),
		led:            m.Gauge("rivven_ring_partitions_led", "Partitions that this node leads."),
		servers:        m.Gauge("rivven_ring_servers", "Servers of kinds' partitions that run on this node."),
		stuck:          m.Gauge("rivven_ring_partitions_stuck", "Partitions without an electable replica, or with fewer eligible nodes than replicas. Only the controller reports them."),
		loads:          m.Counter("rivven_ring_metadata_reads_total", "Times the whole metadata was loaded from the local replica."),
		withheld:       m.Counter("rivven_ring_commands_held_total", "Planned commands that were not proposed, because the metadata would refuse them or a node does not support them."),
		invalidMembers: m.Counter("rivven_ring_members_invalid_total", "Members that were not registered because their directory id is invalid."),
	}
}

func (i *instruments) countMove(reason placement.Reason) {
	i.source.Counter("rivven_ring_moves_total", "Planned changes of partitions, by reason.", "reason", strings.ReplaceAll(reason.String(), " ", "_")).Add(1)
}

func (i *instruments) countFailure(code partition.Code) {
	name := strings.ToLower(strings.TrimPrefix(code.String(), "CODE_"))
	if _, known := partition.Code_name[int32(code)]; !known {
		name = "other" // from a leader of a newer version
	}
	i.source.Counter("rivven_ring_refusals_total", "Requests that failed, by code.", "code", name).Add(1)
}

// observe sets the gauges that describe the metadata. It is called once a tick, and does nothing while the metadata is the same.
func (i *instruments) observe(m *manager) {
	state := m.cache.state
	if i.observed != nil && state.SameTable(*i.observed) {
		return
	}
	if i.observed == nil || !state.SameKinds(*i.observed) {
		i.observeKinds(state)
	}
	i.observed = &state
	i.topics.Set(float64(state.TopicCount()))
	i.partitions.Set(float64(state.PartitionCount()))
	i.led.Set(float64(m.own.count(m).All))
	counts := map[metadata.NodeState]int{}
	for n := range state.Nodes() {
		counts[n.State]++
	}
	for _, s := range []metadata.NodeState{metadata.NodeAlive, metadata.NodeDead, metadata.NodeLeft} {
		label := strings.ToLower(strings.TrimPrefix(s.String(), "NODE_STATE_"))
		i.source.Gauge("rivven_ring_nodes", "Registered nodes by state.", "state", label).Set(float64(counts[s]))
	}
}

// observeKinds sets the gauges of each kind. The gauges of a deleted kind are set to 0.
func (i *instruments) observeKinds(state metadata.State) {
	type counts struct{ partitions, moving, missing, filling int }
	kinds := make(map[string]counts, state.KindCount())
	for _, name := range i.kinds {
		kinds[name] = counts{}
	}
	for p := range state.KindPartitions() {
		c := kinds[p.Kind]
		c.partitions++
		c.missing += max(int(state.Kind(p.Kind).ReplicationFactor)-len(p.Replicas), 0)
		if p.SettledVersion < p.Version {
			c.moving++
		}
		if p.Filling {
			c.filling++
		}
		kinds[p.Kind] = c
	}
	i.kinds = slices.Sorted(maps.Keys(kinds))
	for _, name := range i.kinds {
		c := kinds[name]
		i.source.Gauge("rivven_ring_kind_partitions", "Partitions by kind.", "kind", name).Set(float64(c.partitions))
		i.source.Gauge("rivven_ring_kind_partitions_moving", "Partitions whose groups don't have the wanted replicas yet, by kind.", "kind", name).Set(float64(c.moving))
		i.source.Gauge("rivven_ring_kind_partitions_splitting", "Partitions that are being split off, by kind.", "kind", name).Set(float64(c.filling))
		i.source.Gauge("rivven_ring_kind_replicas_missing", "Replicas that a kind lacks because there are too few nodes.", "kind", name).Set(float64(c.missing))
	}
}
