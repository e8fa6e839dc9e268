package survey

import (
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// trackedTopic is a topic whose replicas report on their data.
type trackedTopic struct {
	view       *View
	config     *metadata.Topic
	declaring  []uint64 // the nodes whose programs can run its replicas
	takers     int      // how many of them can take new replicas
	partitions []trackedPartition
	unhealthy  []*trackedPartition // the partitions in any other state than healthy
}

// trackedPartition compares a partition's record with the nodes that have answered. The record alone is too
// hopeful: its in-sync set keeps dead members rather than shrink below the minimum, and for a moment after a
// restart it still describes the previous process.
type trackedPartition struct {
	*metadata.Partition
	topic *trackedTopic
	state client.PartitionState
}

// copyState says what a node contributes to a partition. The worst comes first.
type copyState int

const (
	copyDown copyState = iota
	copyUndeclared
	copyFailing
	copySilent
	copyHeld
	copyUnreachable // by the leader
	copyUnopened
	copyLagging // in the in-sync set only because the minimum needs it
	copyBehind
	copyLeaving // in sync, but its node is about to stop
	copyInSync
)

func (v *View) judgeTopics() {
	v.tracked = nil
	for _, view := range v.Topics {
		if !view.GetTopic().GetTracked() {
			continue
		}
		t := &trackedTopic{view: v, config: view.Topic, declaring: v.hostsOf(view.Topic)}
		t.takers = count(t.declaring, func(id uint64) bool { return v.node(id).takesReplicas() })
		t.partitions = make([]trackedPartition, len(view.Partitions))
		for i, record := range view.Partitions {
			p := &t.partitions[i]
			*p = trackedPartition{Partition: record, topic: t}
			if p.state = p.judge(); p.state != client.PartitionHealthy {
				t.unhealthy = append(t.unhealthy, p)
			}
		}
		v.tracked = append(v.tracked, t)
	}
}

// hostsOf returns the nodes that have the code for a topic, or nil if it needs none.
func (v *View) hostsOf(t *metadata.Topic) []uint64 {
	runs := (*metadata.Node).Declares
	if !t.GetTracked() {
		if !slices.ContainsFunc(v.nodes, func(n *node) bool { return slices.Contains(n.record.GetActorTopics(), t.GetName()) }) {
			return nil
		}
		runs = (*metadata.Node).RunsActorsOf
	}
	hosts := []uint64{}
	for _, n := range v.nodes {
		if runs(n.record, t.GetName()) {
			hosts = append(hosts, n.id)
		}
	}
	return hosts
}

func (t *trackedTopic) isUndeclared() bool { return len(t.declaring) == 0 }
func (t *trackedTopic) minimum() int       { return max(1, int(t.config.MinIsr)) }
func (t *trackedTopic) factor() int        { return int(t.config.ReplicationFactor) }

// isRestored reports whether the topic's records are still those of the cluster before a restore.
func (t *trackedTopic) isRestored() bool { return t.config.Cluster != t.view.local.ClusterID }

// hasOpened reports whether the process that has answered is the one that opened a copy.
func (n *node) hasOpened(c *metadata.Copy) bool {
	return c != nil && !c.Closed && c.Generation == n.record.GetGeneration() && n.record.GetState() == metadata.NodeAlive && !n.isUnregistered()
}

func (p *trackedPartition) copyState(id uint64) copyState {
	n := p.topic.view.node(id)
	switch open := n.hasOpened(p.CopyOn(id)) && !p.topic.isRestored(); {
	case n.meta == nil && !n.mayRun():
		return copyDown
	case !n.reported && slices.Contains(p.Unreachable, id): // this node may be the leader
		return copyUnreachable
	case !n.reported:
		return copySilent
	case n.isUnregistered():
		return copyUnopened
	case !slices.Contains(p.topic.declaring, id):
		return copyUndeclared
	case !open && slices.Contains(p.Failing, id):
		return copyFailing
	case !open:
		return copyUnopened
	case p.CopyOn(id).Held:
		return copyHeld
	case slices.Contains(p.Unreachable, id):
		return copyUnreachable
	case slices.Contains(p.Lagging, id):
		return copyLagging
	case !slices.Contains(p.Isr, id), slices.Contains(p.Unconfirmed, id):
		return copyBehind
	case n.stopping:
		return copyLeaving
	}
	return copyInSync
}

// among returns the given nodes whose copies are in one of the states.
func (p *trackedPartition) among(nodes []uint64, states ...copyState) []uint64 {
	return slices.DeleteFunc(slices.Clone(nodes), func(id uint64) bool { return !slices.Contains(states, p.copyState(id)) })
}

// lacking returns the given nodes on which the partition can't rely.
func (p *trackedPartition) lacking(nodes []uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(nodes), func(id uint64) bool { return p.copyState(id) == copyInSync })
}

// serving returns the members of the in-sync set that can take a write now.
func (p *trackedPartition) serving() []uint64 { return p.among(p.Isr, copyLeaving, copyInSync) }

func (p *trackedPartition) recovers() bool { return p.Recovery != nil || p.topic.isRestored() }

// canAcknowledge reports whether writes succeed, for which the leader needs every member of the in-sync set.
func (p *trackedPartition) canAcknowledge() bool {
	return p.Leader != 0 && len(p.serving()) >= max(len(p.Isr), p.topic.minimum())
}

func (p *trackedPartition) judge() client.PartitionState {
	t := p.topic
	wanted := min(t.factor(), max(t.takers, len(p.Target())))
	if p.isComplete(wanted) {
		return client.PartitionHealthy
	}
	serving, silent := p.serving(), p.among(p.Isr, copySilent)
	switch {
	case !t.view.current:
		return client.PartitionUnknown
	case p.recovers(), !slices.Contains(serving, p.Leader) && !slices.Contains(silent, p.Leader):
		return client.PartitionOffline
	case len(serving)+len(silent) < t.minimum():
		return client.PartitionBelowMinimum
	case len(serving) < t.minimum(), slices.Contains(silent, p.Leader):
		return client.PartitionUnknown
	case p.isStuck():
		return client.PartitionMoveStuck
	case len(p.Isr) < wanted, len(p.lacking(p.Isr)) > 0:
		return client.PartitionUnderReplicated
	}
	return client.PartitionMoving
}

// isComplete reports whether the partition is healthy. Nearly all are, so it allocates nothing.
func (p *trackedPartition) isComplete(wanted int) bool {
	return p.topic.view.current && !p.recovers() && p.Move == nil && len(p.Replicas) == wanted && len(p.Isr) >= max(wanted, p.topic.minimum()) &&
		slices.Contains(p.Isr, p.Leader) && !slices.ContainsFunc(p.Isr, func(id uint64) bool { return p.copyState(id) != copyInSync })
}

// awaited returns the replicas that must catch up, fill their gaps or check their disks before the move can end.
func (p *trackedPartition) awaited() []uint64 {
	if incoming := p.Incoming(); len(incoming) > 0 || p.Move == nil {
		return incoming
	}
	switch {
	case !p.topic.config.TargetIsInSync(p.Partition):
		return p.lacking(p.Move.Target)
	case p.awaitsMending():
		return slices.DeleteFunc(slices.Clone(p.Move.Target), func(id uint64) bool { return len(p.CopyOn(id).GetGaps()) == 0 })
	}
	return p.Move.RollCall.Unanswered()
}

// awaitsMending reports whether the move keeps its old copies, because they may have events that the others have lost.
func (p *trackedPartition) awaitsMending() bool {
	return p.topic.config.TargetIsInSync(p.Partition) && p.CouldFillGaps(p.topic.config.Surplus(p.Partition))
}

// awaitsRollCall reports whether the move ends as soon as some replicas have checked their disks.
func (p *trackedPartition) awaitsRollCall() bool {
	return p.topic.config.TargetIsInSync(p.Partition) && len(p.Move.RollCall.Unanswered()) > 0
}

// stalled returns for how long a move that has started has made no progress.
func (p *trackedPartition) stalled() time.Duration {
	latest := max(p.Move.GetStartedMs(), p.Move.GetRollCall().GetCalledMs())
	for _, id := range p.awaited() {
		latest = max(latest, p.CopyOn(id).GetProgress().GetAtMs())
	}
	return p.topic.view.now.Sub(time.UnixMilli(latest))
}

// isStuck doesn't count the time in the queue, unless the move's turn would not help.
func (p *trackedPartition) isStuck() bool {
	if len(p.among(p.awaited(), copyHeld)) > 0 {
		return true
	}
	if p.Move.GetStartedMs() == 0 {
		return len(p.among(p.awaited(), copyDown, copyUndeclared)) > 0
	}
	return len(p.awaited()) > 0 && p.stalled() >= stuckAfter
}

// nodes returns the nodes that store the partition or are going to, in ascending order.
func (p *trackedPartition) nodes() []uint64 {
	ids := slices.Concat(p.Replicas, p.Move.GetTarget())
	for _, c := range p.Copies {
		ids = append(ids, c.NodeId)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// unanswered returns the nodes for which a recovery waits.
func (p *trackedPartition) unanswered() []uint64 {
	if p.Recovery == nil {
		return nil
	}
	ids := slices.Concat(p.topic.declaring, p.Replicas)
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id uint64) bool { return slices.Contains(p.Recovery.Answered, id) })
}

func (v *View) trackedWhere(matches func(*trackedPartition) bool) (out []*trackedPartition) {
	for _, t := range v.tracked {
		for i := range t.partitions {
			if p := &t.partitions[i]; matches(p) {
				out = append(out, p)
			}
		}
	}
	return out
}
