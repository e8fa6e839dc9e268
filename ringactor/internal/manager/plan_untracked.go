package manager

import (
	"iter"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// untracked iterates over the partitions of untracked topics.
func untracked(s metadata.State) iter.Seq2[*metadata.Topic, *metadata.Partition] {
	return func(yield func(*metadata.Topic, *metadata.Partition) bool) {
		for t := range s.Topics() {
			if t.Tracked {
				continue
			}
			for p := range s.PartitionsOf(t.Name) {
				if !yield(t, p) {
					return
				}
			}
		}
	}
}

// favourites returns the function that says who should lead a partition of an untracked topic.
func favourites(c *topicelections.Cluster) func(topic string, index uint32) []uint64 {
	var last, zone string
	var hasActors bool
	anyRetires := c.AnyRetires()
	return func(topic string, index uint32) []uint64 {
		if topic != last {
			last, hasActors = topic, c.State.HasActors(topic)
			zone = topicelections.LeaderZone(c.State, leaderrank.Topic(topic))
		}
		p := c.State.Partition(topic, index)
		if !hasActors && p.PreferredLeader == 0 && zone == "" && len(c.Slow) == 0 && !anyRetires {
			return nil
		}
		return c.Favourites(p, zone, c.Staying(slices.DeleteFunc(slices.Clone(p.Isr), func(id uint64) bool {
			return !c.IsUp(id) || hasActors && !c.State.Node(id).RunsActorsOf(topic)
		})))
	}
}

// reinstate re-elects the leaders of untracked topics that are marked as handing over. Releases up to 0.12 have
// stored that mark while they waited for a partition actor to stop.
func (c *controller) reinstate(t *commandBatch) {
	isIdle := len(t.commands) == 0 // otherwise a later plan may still make the change
	for _, p := range untracked(t.state) {
		if c.resignations.HandedOver(p) && isIdle && t.state.Node(p.Leader).GetState() == metadata.NodeAlive {
			c.try(t, &metadata.UpdatePartitionLeader{
				Topic: p.Topic, Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, Leader: generationOf(t.state, p.Leader), Isr: p.Isr,
			})
		}
	}
}
