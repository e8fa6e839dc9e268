package survey

import (
	"cmp"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// severity orders the states of partitions. It is 0 for a healthy one.
func severity(state client.PartitionState) int { return slices.Index(partitionStates, state) }

func countPartitions(topics []*trackedTopic, state client.PartitionState) (sum int) {
	for _, t := range topics {
		if state == client.PartitionHealthy {
			sum += len(t.partitions) - len(t.unhealthy)
		}
		sum += count(t.unhealthy, func(p *trackedPartition) bool { return p.state == state })
	}
	return sum
}

func partitionCounts(topics ...*trackedTopic) client.PartitionCounts {
	return client.PartitionCounts{
		Healthy:         countPartitions(topics, client.PartitionHealthy),
		Moving:          countPartitions(topics, client.PartitionMoving),
		UnderReplicated: countPartitions(topics, client.PartitionUnderReplicated),
		MoveStuck:       countPartitions(topics, client.PartitionMoveStuck),
		BelowMinimum:    countPartitions(topics, client.PartitionBelowMinimum),
		Offline:         countPartitions(topics, client.PartitionOffline),
		Unknown:         countPartitions(topics, client.PartitionUnknown),
	}
}

// health describes a topic with some of its partitions.
func (t *trackedTopic) health(partitions []*trackedPartition) client.TopicHealth {
	health := client.TopicHealth{Name: t.config.Name, Undeclared: t.isUndeclared()}
	for _, p := range partitions {
		health.Unhealthy = append(health.Unhealthy, client.PartitionHealth{Partition: p.GetPartition(), State: p.state, InSync: p.serving(), Detail: p.detail()})
	}
	return health
}

// TopicHealth describes one tracked topic as the API shows it, or all of them if name is empty.
func (v *View) TopicHealth(name string) (out []client.TopicHealth) {
	for _, t := range v.tracked {
		if name == "" || name == t.config.Name {
			out = append(out, t.health(t.unhealthy))
		}
	}
	return out
}

// WorstPartitions is like [View.TopicHealth] for at most limit partitions, those in the worst states.
func (v *View) WorstPartitions(limit int) (out []client.TopicHealth) {
	chosen := map[*trackedTopic][]*trackedPartition{}
	for _, state := range slices.Backward(partitionStates) {
		for _, t := range v.tracked {
			for _, p := range t.unhealthy {
				if p.state == state && limit > 0 {
					chosen[t] = append(chosen[t], p)
					limit--
				}
			}
		}
	}
	for _, t := range v.tracked {
		if partitions := chosen[t]; len(partitions) > 0 {
			slices.SortFunc(partitions, func(a, b *trackedPartition) int { return cmp.Compare(a.GetPartition(), b.GetPartition()) })
			out = append(out, t.health(partitions))
		}
	}
	return out
}

// TopicSummary counts all topics, and lists at most limit of them.
func (v *View) TopicSummary(limit int) *client.TopicSummary {
	tracked, worst := make(map[string]*trackedTopic, len(v.tracked)), map[string]int{}
	for _, t := range v.tracked {
		tracked[t.config.Name] = t
		for _, p := range t.unhealthy {
			worst[t.config.Name] = max(worst[t.config.Name], severity(p.state))
		}
	}
	out := &client.TopicSummary{Topics: len(v.Topics), Listed: make([]client.TopicCounts, 0, len(v.Topics))}
	for _, view := range v.Topics {
		counts := client.TopicCounts{Name: view.GetTopic().GetName(), Partitions: len(view.GetPartitions()), Tracked: view.GetTopic().GetTracked()}
		if t := tracked[counts.Name]; t != nil {
			counts.States = partitionCounts(t)
		}
		out.Partitions += counts.Partitions
		out.Listed = append(out.Listed, counts)
	}
	slices.SortStableFunc(out.Listed, func(a, b client.TopicCounts) int { return cmp.Compare(worst[b.Name], worst[a.Name]) })
	out.Listed = out.Listed[:min(len(out.Listed), limit)]
	return out
}
