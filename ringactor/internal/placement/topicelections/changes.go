package topicelections

import (
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// catchUp compares the input with that of the last plan, and puts the partitions that it concerns on the agenda.
func (pl *Planner) catchUp(c Cluster, settings Settings) {
	last, now := pl.Cluster, pl.waits.now
	c.Nodes, c.Troubles = unreachableUnlessUp(&c), pl.Troubles
	newRules := settings != pl.Settings || !c.State.SameLeaderZones(last.State)
	pl.Cluster, pl.Settings = c, settings
	if !maps.Equal(c.Presence, last.Presence) || !c.Links.Equal(last.Links) {
		pl.changedAt, pl.calm = now, false
	}
	for old, t := range c.State.ChangedTopics(last.State) {
		pl.onTopic(old, t)
	}
	for old, p := range c.State.ChangedPartitions(last.State) {
		pl.onPartition(old, p)
	}
	pl.tally.Update(c.State)
	pl.onNodes(&last, newRules)
	if !pl.calm && now >= pl.changedAt+calmTime {
		pl.calm = true
		pl.schedule(func(t *metadata.Topic) bool { return topicZone(c.State, t) != "" }, everyPartition)
	}
	for _, p := range pl.stepped {
		if c.State.Partition(p.Topic, p.GetPartition()) == p.Partition {
			pl.agenda.timers.Set(keyOf(p.Partition), now+refusalPause)
		}
	}
	pl.stepped = nil
	for key, due := pl.agenda.timers.Expire(now); due; key, due = pl.agenda.timers.Expire(now) {
		if p := c.State.Partition(key.topic, key.index); p != nil {
			pl.put(p)
		}
	}
}

// put adds a partition to the agenda.
func (pl *Planner) put(p *metadata.Partition) {
	pl.agenda.add(keyOf(p), !p.Unused && (!pl.LeaderRuns(p) || pl.Presence[p.Leader] == Leaving))
}

func everyPartition(*metadata.Partition) bool { return true }

// schedule adds the chosen partitions of the chosen topics to the agenda. It takes some tens of nanoseconds for each
// partition that it passes over, which is little beside what the others cost.
func (pl *Planner) schedule(topics func(*metadata.Topic) bool, partitions func(*metadata.Partition) bool) {
	for t := range pl.State.Topics() {
		if pl.agenda.topics[t.Name] == nil || !topics(t) {
			continue
		}
		for p := range pl.State.PartitionsOf(t.Name) {
			if partitions(p) {
				pl.put(p)
			}
		}
	}
}

func (pl *Planner) onTopic(old, t *metadata.Topic) {
	known := pl.agenda.topics[old.GetName()]
	if !t.GetTracked() || t.Cluster != pl.ClusterID {
		delete(pl.agenda.topics, old.GetName())
		return
	}
	if known == nil || !slices.Equal(old.Id, t.Id) {
		known = &knownTopic{}
		pl.agenda.topics[t.Name] = known
	}
	known.config, known.marks = t, append(known.marks, make([]mark, max(0, int(t.Partitions)-len(known.marks)))...)
	for p := range pl.State.PartitionsOf(t.Name) {
		pl.put(p)
	}
	if old != nil && (old.ReplicationFactor != t.ReplicationFactor || old.Cluster != t.Cluster) {
		pl.wantReplicas(soon)
	}
	if old != nil && old.MinIsr != t.MinIsr {
		pl.wantLeaders(soon)
	}
}

func (pl *Planner) onPartition(old, p *metadata.Partition) {
	if p == nil {
		pl.waits.forget(keyOf(old))
		pl.agenda.timers.Set(keyOf(old), 0)
		pl.forgetTroubles(keyOf(old))
	} else if pl.put(p); pl.agenda.topics[p.Topic] == nil {
		return
	}
	if old == nil || p == nil || old.Unused && p.Move == nil && !p.Pinned { // creating and deleting keep the balance, or nearly so
		pl.wantReplicas(eventually)
		pl.wantLeaders(eventually)
		return
	}
	skipped := pl.agenda.setMark(keyOf(p), wasSkipped, false)
	if skipped || old.Pinned != p.Pinned || (old.Leader == 0) != (p.Leader == 0) || !slices.Equal(old.Target(), p.Target()) {
		pl.wantReplicas(afterBacklog)
	}
	pl.wantLeaders(afterBacklog)
}

// onNodes schedules the partitions of the nodes that have changed in any way, or all partitions.
func (pl *Planner) onNodes(last *Cluster, all bool) {
	var changed []uint64
	placed := len(last.Nodes) == len(pl.Nodes)
	for _, n := range pl.Nodes {
		before, record := last.node(n.ID), pl.State.Node(n.ID)
		old := last.State.Node(n.ID)
		same := samePlacement(&before, &n) && slices.Equal(old.GetTopicPatterns(), record.GetTopicPatterns())
		placed = placed && same
		if !same || old.GetGeneration() != record.GetGeneration() || old.GetState() != record.GetState() || !pl.sameContact(last, n.ID) {
			changed = append(changed, n.ID)
		}
	}
	if !all && len(changed) == 0 && placed {
		return
	}
	if all || !placed {
		pl.balance.outdate()
		pl.wantReplicas(soon)
	}
	pl.wantLeaders(soon)
	isChanged := func(node uint64) bool {
		_, found := slices.BinarySearch(changed, node)
		return found
	}
	pl.schedule(func(*metadata.Topic) bool { return true }, func(p *metadata.Partition) bool {
		return all || p.Leader == 0 || slices.ContainsFunc(p.Replicas, isChanged) // an offline partition may go to any node
	})
}

func samePlacement(a, b *placement.Node) bool {
	return a.Status == b.Status && a.Drain == b.Drain && a.Weight == b.Weight && a.Zone == b.Zone && a.Rack == b.Rack
}

// sameContact reports whether the controller knows the same about a node's process and links as before.
func (c *Cluster) sameContact(last *Cluster, node uint64) bool {
	return c.Presence[node] == last.Presence[node] && slices.Contains(c.Slow, node) == slices.Contains(last.Slow, node) &&
		slices.Equal(c.Links.Unreachable[node], last.Links.Unreachable[node]) &&
		slices.Contains(c.Links.OutOfTouch, node) == slices.Contains(last.Links.OutOfTouch, node)
}
