package survey

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// rack is a failure domain within a zone.
type rack struct{ zone, name string }

func (n *node) rack() rack { return rack{n.zone(), n.record.GetRack()} }

// sharedRack returns a rack that two of the given nodes are in.
func (v *View) sharedRack(nodes []uint64) (rack, bool) {
	for i, id := range nodes {
		r := v.node(id).rack()
		if r.name != "" && slices.ContainsFunc(nodes[:i], func(other uint64) bool { return v.node(other).rack() == r }) {
			return r, true
		}
	}
	return rack{}, false
}

// rackNotes finds the partitions of kinds and topics that have two replicas in one rack. It returns a note for each zone.
func (v *View) rackNotes() []client.ZoneNote {
	racks, sizes := 0, map[rack]int{}
	for _, id := range v.nodesWhere((*node).takesReplicas) {
		r := v.node(id).rack()
		if sizes[r]++; sizes[r] == 1 || r.name == "" {
			racks++
		}
	}
	if !slices.ContainsFunc(v.nodes, func(n *node) bool { return n.rack().name != "" }) {
		return nil
	}
	crowded, example, mostReplicas := zoneTallies{}, map[string]string{}, 0
	note := func(nodes []uint64) *zoneTally {
		r, shared := v.sharedRack(nodes)
		if !shared {
			return &zoneTally{}
		}
		example[r.zone], mostReplicas = cmp.Or(example[r.zone], r.name), max(mostReplicas, len(nodes))
		return crowded.of(r.zone)
	}
	for _, g := range v.Groups {
		if g.Kind != nil {
			note(nodeIDs(g.wanted, atLeast(dataLost))).addGroup(g)
		}
	}
	for _, t := range v.Topics {
		for _, p := range t.GetPartitions() {
			note(p.Target()).addPartition(p)
		}
	}
	step := `wait for the moves that "rivven-node partitions plan" lists; if there are none, unpin the partitions or add a rack to the zone`
	if v.BalancePaused() {
		step = `run "rivven-node partitions resume-balance", which lets them move apart`
	}
	if racks < mostReplicas {
		step = fmt.Sprintf("%d replicas can't be kept apart in %s: run nodes in more racks", mostReplicas, plural.Of(racks, "rack"))
	}
	return crowded.notes(sharesRack, func(zone string, affected *zoneTally) (string, string) {
		return fmt.Sprintf("one rack, such as %s, has several replicas of %v", clip(example[zone]), affected), step
	})
}
