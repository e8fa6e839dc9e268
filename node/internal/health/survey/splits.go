package survey

import (
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// hasSplitsToBegin reports whether a kind has fewer partitions than an operator has asked for.
func hasSplitsToBegin(k *metadata.KindView) bool {
	return len(k.GetPartitions()) < int(k.GetKind().GetMinPartitions())
}

// splitLimit says why no split can begin in the cluster, or returns "".
func (v *View) splitLimit() string {
	total := 0
	for _, k := range v.Kinds {
		total += len(k.GetPartitions())
	}
	if total < metadata.MaxKindPartitionsTotal {
		return ""
	}
	return fmt.Sprintf("the cluster has %d partitions of kinds, which is the limit", total)
}

// splitFindings returns the problems of splits that can't begin. The leader of a partition reports
// those of a split that is under way.
func (v *View) splitFindings() []client.Finding {
	i, limit := slices.IndexFunc(v.Kinds, hasSplitsToBegin), v.splitLimit()
	if i < 0 || limit == "" {
		return nil
	}
	name := v.Kinds[i].GetKind().GetName()
	return []client.Finding{{
		Cause: client.CauseSplitStuck, Kinds: []string{name}, Message: fmt.Sprintf("the splits of kind %s can't begin: %s", name, limit),
		NextStep: fmt.Sprintf(`delete a kind, or take them back with "rivven-node kinds split %s --stop"`, name),
	}}
}

// SplitProblem says why a split of a kind is stuck, or returns "".
func (v *View) SplitProblem(k *metadata.KindView) string {
	name, elsewhere := k.GetKind().GetName(), ""
	for _, n := range v.nodes {
		for _, p := range n.problems {
			id, ok := partition.ParseGroup(p.Group)
			switch {
			case !ok || client.Cause(p.Cause) != client.CauseSplitStuck:
			case id.Kind == name:
				return clip(p.Message)
			default:
				elsewhere = id.Kind
			}
		}
	}
	underWay := slices.ContainsFunc(k.GetPartitions(), (*metadata.KindPartition).GetFilling)
	switch limit := v.splitLimit(); {
	case !underWay && !hasSplitsToBegin(k):
		return ""
	case !underWay && limit != "":
		return limit
	}
	for _, g := range v.Partitions(name) {
		if g.State == client.GroupLost || !underWay && g.State == client.GroupUnderReplicated {
			return fmt.Sprintf("partition %d lacks replicas", g.Describe().Partition)
		}
	}
	if !underWay && elsewhere != "" {
		return "a split of kind " + elsewhere + " is stuck, and only a few run at a time"
	}
	return ""
}
