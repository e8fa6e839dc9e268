package topicelections

import "github.com/hupe1980/rivven-cluster/ringactor/metadata"

// WithRoomFor returns the nodes that should get a topic's new partitions. A disk that has shed replicas has few of them,
// so counting alone would choose it first. The result leaves out the disks above the lowest mark at which the others still
// suffice, and spread the replicas as well over zones and racks.
func (c *Cluster) WithRoomFor(t *metadata.Topic, nodes []uint64) []uint64 {
	factor := int(t.ReplicationFactor)
	if len(c.Rooms) == 0 || len(nodes) <= factor {
		return nodes
	}
	best := c.spreadOver(nodes, factor)
	for _, mark := range []int64{balanceMark, hotMark, repairMark} {
		roomy := filter(nodes, func(node uint64) bool {
			d := c.Rooms[node].diskFor(t.Name)
			return d == nil || d.lack(0, mark) == 0
		})
		if len(roomy) >= factor && c.spreadOver(roomy, factor) == best {
			return roomy
		}
	}
	return nodes
}

// spread says over how many zones and racks a partition's replicas can spread, and how many must share a zone.
type spread struct{ zones, racks, perZone int }

// spreadOver needs at least as many nodes as replicas.
func (c *Cluster) spreadOver(nodes []uint64, replicas int) spread {
	inZone, racks := map[string]int{}, map[[2]string]bool{}
	// fitting[k] is how many more replicas fit if a zone may have k+1 of them instead of k.
	fitting := make([]int, len(nodes))
	for _, id := range nodes {
		n := c.node(id)
		fitting[inZone[n.Zone]]++
		inZone[n.Zone]++
		racks[[2]string{n.Zone, n.Rack}] = true
	}
	s := spread{zones: min(len(inZone), replicas), racks: min(len(racks), replicas)}
	for placed := 0; placed < replicas; s.perZone++ {
		placed += fitting[s.perZone]
	}
	return s
}
