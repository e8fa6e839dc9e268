package diagnose

import (
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// partitionName returns the name of a partition as the commands show it.
func partitionName(p *Partition) string { return fmt.Sprintf("%s/%d", p.Name, p.Index) }

// checkPartitions finds the partitions whose requests fail because too many of their nodes are down. It reports them together, with an
// example.
func checkPartitions(f Facts) []client.Finding {
	up := map[uint64]bool{}
	for _, n := range f.Nodes {
		up[n.ID] = n.up()
	}
	var first *Partition
	var missing []uint64
	count := 0
	for i := range f.Partitions {
		p := &f.Partitions[i]
		if p.Founding || p.Observed {
			continue
		}
		down := slices.DeleteFunc(slices.Clone(p.Replicas), func(id uint64) bool { return up[id] })
		lost := 2*len(down) >= len(p.Replicas)
		if !p.Kind {
			lost = len(down) == len(p.Replicas) || p.Leader == 0
		}
		if !lost {
			continue
		}
		if count++; first == nil {
			first = p
		}
		missing = append(missing, down...)
	}
	if first == nil {
		return nil
	}
	slices.Sort(missing)
	missing = slices.Compact(missing)
	step := "wait for the partition controller; \"rivven-node partitions explain " + first.Name + "\" shows the replicas"
	if len(missing) > 0 {
		step = "start " + plural.Nodes(missing)
	}
	if first.Kind {
		step += `; if the data there is gone for good, see "rivven-node repair plan --help"`
	}
	return one(client.CausePartitionDown, missing, step, "%s can't be used because too few nodes with a replica run, such as %s on %s", partitionCount(count), partitionName(first), plural.Nodes(first.Replicas))
}

// checkMoves finds topics and kinds whose replicas should be created or moved, while there are too few nodes that can take them.
func checkMoves(f Facts) []client.Finding {
	drains := map[uint64]bool{}
	for _, n := range f.Nodes {
		drains[n.ID] = n.Drains
	}
	able := takers(f)
	var held, short []*Partition // on nodes that drain; with too few replicas
	var leaving []uint64
	for i := range f.Partitions {
		p := &f.Partitions[i]
		if able[p.Name] >= p.Factor {
			continue
		}
		away := slices.DeleteFunc(slices.Clone(p.Replicas), func(id uint64) bool { return !drains[id] })
		switch {
		case len(away) > 0:
			held, leaving = append(held, p), append(leaving, away...)
		case len(p.Replicas) < p.Factor:
			short = append(short, p)
		}
	}
	var out []client.Finding
	if len(held) > 0 {
		p := held[0]
		slices.Sort(leaving)
		leaving = slices.Compact(leaving)
		step := fmt.Sprintf(`add a node%s, or end the drain with "rivven-node members undrain %d"`, orFewerReplicas(p, able[p.Name]), leaving[0])
		out = one(client.CauseMoveBlocked, leaving, step, "%s can't leave %s: %s needs %s for its replicas, and has %d",
			partitionCount(len(held)), plural.Nodes(leaving), p.Name, plural.Of(p.Factor, "node"), able[p.Name])
	}
	if len(short) > 0 {
		p := short[0]
		out = append(out, one(client.CauseMoveBlocked, nil, "add nodes"+orFewerReplicas(p, able[p.Name]),
			"too few replicas of %s, such as %s with %d of %d: the number of nodes that can take them is %d",
			partitionCount(len(short)), partitionName(p), len(p.Replicas), p.Factor, able[p.Name])...)
	}
	return out
}

// orFewerReplicas returns the alternative to more nodes, or "".
func orFewerReplicas(p *Partition, nodes int) string {
	switch {
	case nodes == 0, !p.Kind && !p.Observed:
		return ""
	case !p.Kind:
		return fmt.Sprintf(`, or accept less redundancy with "rivven-node topics update %s --replication-factor %d --min-in-sync 0"`, p.Name, nodes)
	}
	return fmt.Sprintf(`, or accept less redundancy with "rivven-node kinds update %s --replicas %d"`, p.Name, nodes)
}

// takers returns for each topic and kind how many nodes can take replicas.
func takers(f Facts) map[string]int {
	able := map[string]int{}
	for i := range f.Partitions {
		p := &f.Partitions[i]
		if _, known := able[p.Name]; known {
			continue
		}
		able[p.Name] = 0
		for j := range f.Nodes {
			if f.Nodes[j].takes(p) {
				able[p.Name]++
			}
		}
	}
	return able
}
