package manager

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/status/vitals"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// slowNodes lists the live members that have found themselves much slower than their peers. It is immutable,
// and zero while there are none.
type slowNodes struct {
	ids []uint64
	// fit lists the live members that aren't slow.
	fit []uint64
}

func slowNodesOf(view membership.View) (s slowNodes) {
	count := 0
	for _, m := range view {
		if m.Tags[vitals.TagSlow] != "" {
			count++
		}
	}
	if count == 0 {
		return s
	}
	for _, m := range view.Sorted() {
		switch {
		case !m.Up():
		case m.Tags[vitals.TagSlow] != "":
			s.ids = append(s.ids, m.GetNodeId())
		default:
			s.fit = append(s.fit, m.GetNodeId())
		}
	}
	return s
}

func (s slowNodes) has(node uint64) bool { return slices.Contains(s.ids, node) }

func (s slowNodes) equal(o slowNodes) bool {
	return slices.Equal(s.ids, o.ids) && slices.Equal(s.fit, o.fit)
}

// relieve keeps the slow replicas of a partition from leading, unless no other replica can. If one of them was
// preferred, a replica in the same zone takes its place if possible. The leaders of other partitions stay.
func (s slowNodes) relieve(state metadata.State, partition uint32, replicas []consensus.HostedReplica) {
	zone := func(i int) string { return state.Node(replicas[i].Peer.GetNodeId()).GetZone() }
	var fit []int
	for i, r := range replicas {
		if r.CanLead && slices.Contains(s.fit, r.Peer.GetNodeId()) {
			fit = append(fit, i)
		}
	}
	for i, r := range replicas {
		if len(fit) == 0 || !s.has(r.Peer.GetNodeId()) {
			continue
		}
		replicas[i].CanLead, replicas[i].Preferred = false, false
		if !r.Preferred {
			continue
		}
		heirs := slices.DeleteFunc(slices.Clone(fit), func(other int) bool { return zone(other) != zone(i) })
		if len(heirs) == 0 {
			heirs = fit
		}
		replicas[heirs[int(partition)%len(heirs)]].Preferred = true
	}
}
