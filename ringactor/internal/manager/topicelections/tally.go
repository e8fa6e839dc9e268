package topicelections

import (
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// tally counts what the nodes have of all topics, and follows the changes of the metadata. The zero value is ready for use.
type tally struct {
	seen metadata.State
	// Until the tally is complete, it counts only the partitions of the topics whose names don't sort after through.
	complete bool
	through  string
	// The loads include the moves and handovers that are under way, as if they had ended.
	tracked, untracked map[uint64]placement.Load
	// These are only about tracked topics. moving has the partitions whose new replicas have been added.
	handovers int
	moving    map[partitionKey]*metadata.Partition
	// clusters counts the tracked topics by their cluster. unconfirming has those that still need RankCopies with
	// ConfirmDrops.
	clusters     map[string]int
	unconfirming map[string]bool
}

// Update moves on to another state. The first call leaves the partitions to include and finish.
func (t *tally) Update(s metadata.State) {
	first := t.tracked == nil
	if first {
		t.tracked, t.untracked = map[uint64]placement.Load{}, map[uint64]placement.Load{}
		t.moving, t.clusters = map[partitionKey]*metadata.Partition{}, map[string]int{}
		t.unconfirming = map[string]bool{}
	}
	for old, now := range s.ChangedTopics(t.seen) {
		t.countTopic(old, -1)
		t.countTopic(now, 1)
	}
	if first {
		t.seen = s
		return
	}
	var before, after *metadata.Topic
	for old, now := range s.ChangedPartitions(t.seen) {
		if old != nil && old.Topic != before.GetName() {
			before = t.seen.Topic(old.Topic)
		}
		if now != nil && now.Topic != after.GetName() {
			after = s.Topic(now.Topic)
		}
		t.count(before, old, -1)
		t.count(after, now, 1)
	}
	t.seen = s
}

func (t *tally) covers(topic string) bool { return t.complete || topic <= t.through }

// include counts the partitions of a topic unless that is done, and returns how many it has counted. Call it for all
// topics in the order of their names.
func (t *tally) include(topic *metadata.Topic) int {
	if t.covers(topic.Name) {
		return 0
	}
	t.through = topic.Name
	for p := range t.seen.PartitionsOf(topic.Name) {
		t.count(topic, p, 1)
	}
	return int(topic.Partitions)
}

// finish counts all that is missing at once.
func (t *tally) finish() {
	if t.complete {
		return
	}
	for topic := range t.seen.Topics() {
		t.include(topic)
	}
	t.complete = true
}

func (t *tally) countTopic(topic *metadata.Topic, by int) {
	if !topic.GetTracked() {
		return
	}
	if t.clusters[topic.Cluster] += by; t.clusters[topic.Cluster] == 0 {
		delete(t.clusters, topic.Cluster)
	}
	if delete(t.unconfirming, topic.Name); by > 0 && !topic.ConfirmsDrops {
		t.unconfirming[topic.Name] = true
	}
}

func (t *tally) count(topic *metadata.Topic, p *metadata.Partition, by int) {
	if p == nil || !t.covers(p.Topic) {
		return
	}
	loads, leader := t.loads(topic.Tracked), intendedLeader(p)
	for _, node := range p.Target() {
		load := loads[node]
		if load.Replicas += by; node == leader {
			load.Leaders += by
		}
		if loads[node] = load; load == (placement.Load{}) {
			delete(loads, node)
		}
	}
	if !topic.Tracked {
		return
	}
	if p.Handover != nil {
		t.handovers += by
	}
	if p.Move != nil && by > 0 && (p.Move.StartedMs != 0 || len(p.Replicas) > len(p.Move.Origin)) {
		t.moving[keyOf(p)] = p
	} else if p.Move != nil {
		delete(t.moving, keyOf(p))
	}
}

func (t *tally) loads(tracked bool) map[uint64]placement.Load {
	if tracked {
		return t.tracked
	}
	return t.untracked
}

// intendedLeader returns the node that leads a partition or is about to, or 0.
func intendedLeader(p *metadata.Partition) uint64 {
	switch {
	case p.Handover.GetTo() != 0:
		return p.Handover.To
	case p.Unused:
		return p.Replicas[0]
	}
	return p.Leader
}

// Loads returns how many replicas and leaders each node has of the tracked topics, or of the others. Don't change the result.
func (pl *Planner) Loads(s metadata.State, tracked bool) map[uint64]placement.Load {
	pl.tally.Update(s)
	pl.tally.finish()
	return pl.tally.loads(tracked)
}

// Pending reports whether any tracked topic belongs to another cluster, and which don't confirm their drops yet.
func (pl *Planner) Pending(s metadata.State, cluster string) (foreign bool, unconfirming map[string]bool) {
	pl.tally.Update(s)
	_, hasOwn := pl.tally.clusters[cluster]
	return len(pl.tally.clusters) > 1 || len(pl.tally.clusters) == 1 && !hasOwn, pl.tally.unconfirming
}
