package manager

import (
	"iter"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/placement/topicelections"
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

// awaitResignation reports whether a partition must keep its leader for now, because its partition actor may
// still be running. It asks the leader to resign if no plan has done so yet.
func (c *controller) awaitResignation(t *commandBatch, cluster *topicelections.Cluster, p *metadata.Partition) bool {
	s := t.state
	if !cluster.LeaderRuns(p) || !slices.Contains(s.Node(p.Leader).ActorTopics, p.Topic) || s.MinFeatureLevel() < featurelevel.Tracking {
		return false
	}
	if p.Handover == nil {
		c.try(t, &metadata.SteerPartitions{Steps: []*metadata.PartitionStep{{
			Type: metadata.PartitionStep_HAND_OVER, Topic: p.Topic, TopicId: s.Topic(p.Topic).Id, Partition: p.Partition, PartitionEpoch: p.PartitionEpoch,
		}}})
	}
	return !c.resignations.HandedOver(p)
}

// reinstate re-elects the leaders of untracked topics that resigned for a change which is no longer planned.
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
