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
	pl.onRecords(last.State)
	pl.tally.Update(c.State)
	pl.onNodes(&last, newRules || !pl.begun)
	pl.onRooms(&last)
	pl.awaitReports()
	pl.begun = true
	if !pl.calm && now >= pl.changedAt+calmTime {
		pl.calm = true
		pl.agenda.addSweep(sweep{zoned: true})
	}
	pl.sweepOn()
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
	pl.agenda.add(keyOf(p), !p.Unused && (!pl.LeaderRuns(p) || pl.Presence[p.Leader] == Leaving || pl.Presence[p.Leader] == Retiring))
}

// onRecords follows the topics and partitions that differ from an earlier state. The first plan leaves all partitions to a sweep.
func (pl *Planner) onRecords(before metadata.State) {
	for old, t := range pl.State.ChangedTopics(before) {
		if pl.know(old, t) && pl.begun {
			pl.onTopic(old, t)
		}
	}
	if pl.begun {
		for old, p := range pl.State.ChangedPartitions(before) {
			pl.onPartition(old, p)
			pl.noteEndOfMove(old, p)
		}
	}
}

// know notes the new record of a topic, and reports whether the topic is the planner's.
func (pl *Planner) know(old, t *metadata.Topic) bool {
	known := pl.agenda.topics[old.GetName()]
	if !t.GetTracked() || t.Cluster != pl.ClusterID {
		delete(pl.agenda.topics, old.GetName())
		return false
	}
	if known == nil || !slices.Equal(old.Id, t.Id) {
		known = &knownTopic{}
		pl.agenda.topics[t.Name] = known
	}
	known.config, known.flags = t, append(known.flags, make([]agendaFlag, max(0, int(t.Partitions)-len(known.flags)))...)
	return true
}

func (pl *Planner) onTopic(old, t *metadata.Topic) {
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
	skipped := pl.agenda.setFlag(keyOf(p), wasSkipped, false)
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
	pl.agenda.addSweep(sweep{all: all, nodes: changed, offline: true}) // an offline partition may go to any node
}

func samePlacement(a, b *placement.Node) bool {
	return a.Status == b.Status && a.Drain == b.Drain && a.Weight == b.Weight && a.Zone == b.Zone && a.Rack == b.Rack
}

// sameContact reports whether the controller knows the same about a node's process and links as before.
func (c *Cluster) sameContact(last *Cluster, node uint64) bool {
	return c.Presence[node] == last.Presence[node] && c.Slow[node] == last.Slow[node] &&
		slices.Equal(c.Links.Unreachable[node], last.Links.Unreachable[node]) &&
		slices.Contains(c.Links.OutOfTouch, node) == slices.Contains(last.Links.OutOfTouch, node)
}
