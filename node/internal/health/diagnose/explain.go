package diagnose

import (
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// Explain says why the replicas of a topic or a kind are on their nodes, and not on others. It returns nil if the facts have no such partitions.
func Explain(f Facts, name string, topic bool) *client.Explanation {
	out := &client.Explanation{Name: name, Topic: topic, Nodes: []client.NodeExplanation{}, Partitions: []client.PartitionExplanation{}}
	held, all := map[uint64]int{}, map[uint64]int{}
	var sample *Partition
	for i := range f.Partitions {
		p := &f.Partitions[i]
		if p.Kind == topic {
			continue
		}
		for _, id := range p.Replicas {
			all[id]++
			if p.Name == name {
				held[id]++
			}
		}
		if p.Name == name {
			sample = p
			out.Partitions = append(out.Partitions, client.PartitionExplanation{Partition: p.Index, Replicas: slices.Clone(p.Replicas), Moved: p.Moved, Moving: p.Moving})
		}
	}
	if sample == nil {
		return nil
	}
	out.ReplicationFactor = sample.Factor
	able, weights := 0, uint32(0)
	for i := range f.Nodes {
		if n := &f.Nodes[i]; n.takes(sample) {
			able++
			weights += n.Weight
		}
	}
	for i := range f.Nodes {
		n := &f.Nodes[i]
		if !n.Registered {
			continue
		}
		out.Nodes = append(out.Nodes, client.NodeExplanation{
			ID: n.ID, Zone: n.Zone, Weight: n.Weight, Replicas: held[n.ID], All: all[n.ID], Reason: placementReason(n, sample, held[n.ID], able, weights),
		})
	}
	return out
}

func placementReason(n *Node, p *Partition, held, able int, weights uint32) string {
	leaves := "gets no replicas"
	if held > 0 {
		leaves = "its replicas move away"
	}
	switch {
	case n.State == client.StateDead || n.State == client.StateLeft:
		if held > 0 {
			return "does not run; its replicas are replaced if it stays away"
		}
		return "does not run"
	case n.State != client.StateAlive:
		return "does not answer at the moment"
	case n.Drains:
		return "drains: " + leaves
	case n.Weight == 0:
		return "has weight 0: " + leaves
	case !n.takes(p) && !p.Kind:
		return "does not declare the topic: " + leaves
	case !n.takes(p):
		return "does not run the kind: " + leaves
	case able <= p.Factor:
		return fmt.Sprintf("one of each partition: %s for %s", plural.Of(able, "node"), plural.Of(p.Factor, "replica"))
	}
	return fmt.Sprintf("its share: weight %d of %d", n.Weight, weights)
}
