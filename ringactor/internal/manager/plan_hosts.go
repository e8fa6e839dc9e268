package manager

import (
	"cmp"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// kindHosts decides which nodes may store the replicas of each kind. It prevents partitions that nobody can serve, because
// none of their replicas is on a node that runs the kind.
//
// If fewer nodes run a kind than it has replicas, just enough other nodes are added to them. Every partition then needs all of
// these nodes, so each node that runs the kind can take over any partition.
type kindHosts struct {
	state   metadata.State
	runners map[string]int
	// nodes is the input for placement. Their Kinds also list the kinds that they only store.
	nodes []placement.Node
	// loads counts the replicas of all kinds on each node. It is nil until it is needed.
	loads map[uint64]int
}

func newKindHosts(state metadata.State, nodes []placement.Node, runners map[string]int) *kindHosts {
	return &kindHosts{state: state, runners: runners, nodes: slices.Clone(nodes)}
}

func takesReplicas(n *placement.Node) bool {
	return n.Status != placement.Lost && n.Weight > 0 && !n.Drain
}

// restrict chooses the nodes of a kind, and returns the value for placement.ReplicaSet.Kind. Call it once for each kind.
func (h *kindHosts) restrict(k *metadata.Kind) string {
	missing := int(k.ReplicationFactor) - h.runners[k.Name]
	if missing <= 0 || k.Type == metadata.KindMachine { // each replica of a state machine needs the app's code
		return k.Name
	}
	runsEverywhere := !slices.ContainsFunc(h.nodes, func(n placement.Node) bool { return !slices.Contains(n.Kinds, k.Name) })
	if runsEverywhere || h.runners[k.Name] == 0 {
		return ""
	}
	if h.loads == nil {
		h.loads = countReplicas(h.state)
	}
	stored := map[uint64]int{}
	for p := range h.state.KindPartitionsOf(k.Name) {
		for _, r := range p.Replicas {
			stored[r.NodeId]++
		}
	}
	for range missing {
		h.addHost(k.Name, stored)
	}
	return k.Name
}

// addHost lets one more node store a kind, if there is one. It spreads the hosts over zones and racks. Then it prefers the
// node that stores most of the kind already, so that the next plan chooses it again, and finally the emptiest node.
func (h *kindHosts) addHost(kind string, stored map[uint64]int) {
	type rack struct{ zone, name string }
	inZone, inRack := map[string]int{}, map[rack]int{}
	var candidates []*placement.Node
	for i := range h.nodes {
		switch n := &h.nodes[i]; {
		case !takesReplicas(n):
		case slices.Contains(n.Kinds, kind):
			inZone[n.Zone]++
			if n.Rack != "" {
				inRack[rack{n.Zone, n.Rack}]++
			}
		case n.Status == placement.Alive || stored[n.ID] > 0: // a restart moves nothing
			candidates = append(candidates, n)
		}
	}
	if len(candidates) == 0 {
		return
	}
	best := slices.MinFunc(candidates, func(a, b *placement.Node) int {
		return cmp.Or(
			cmp.Compare(inZone[a.Zone], inZone[b.Zone]),
			cmp.Compare(inRack[rack{a.Zone, a.Rack}], inRack[rack{b.Zone, b.Rack}]),
			cmp.Compare(stored[b.ID], stored[a.ID]),
			cmp.Compare(h.loads[a.ID]*int(b.Weight), h.loads[b.ID]*int(a.Weight)),
			cmp.Compare(a.ID, b.ID),
		)
	})
	best.Kinds = append(slices.Clone(best.Kinds), kind) // the metadata own the old slice
}
