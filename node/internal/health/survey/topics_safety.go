package survey

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// isIncomplete reports whether it is worth waiting for the partition before the next node is stopped. While too
// few nodes declare the topic, only their replicas count, because the next restart may bring the missing code.
func (p *trackedPartition) isIncomplete() bool {
	if p.topic.takers < p.topic.factor() && len(p.among(p.Replicas, copyUndeclared)) > 0 {
		return slices.ContainsFunc(p.Replicas, p.isCatchingUp)
	}
	return p.state != client.PartitionHealthy && !p.topic.isUndeclared()
}

// isCatchingUp reports whether a node's replica is not in sync yet, and gets further without anybody's help.
func (p *trackedPartition) isCatchingUp(id uint64) bool {
	state := p.copyState(id)
	return !p.recovers() && (state == copyUnopened || state == copyBehind && len(p.serving()) > 0)
}

// lacksOnlyAbsentNodes is like [Group.lacksOnlyAbsentNodes].
func (p *trackedPartition) lacksOnlyAbsentNodes() bool {
	lacking := p.lacking(p.nodes())
	return p.canAcknowledge() && len(lacking) > 0 && len(p.among(lacking, copyDown, copySilent)) == len(lacking)
}

// mostTelling returns the partition in the worst state. Among equals it prefers one that shows progress.
func mostTelling(partitions []*trackedPartition) *trackedPartition {
	return slices.MaxFunc(partitions, func(a, b *trackedPartition) int {
		return cmp.Or(
			cmp.Compare(severity(a.state), severity(b.state)),
			cmp.Compare(len(a.among(a.Replicas, copyBehind)), len(b.among(b.Replicas, copyBehind))),
		)
	})
}

// missingOfTopics describes the partitions that lack something, or returns "" if none does.
func (v *View) missingOfTopics(lacks func(*trackedPartition) bool) string {
	partitions := v.trackedWhere(lacks)
	if len(partitions) == 0 {
		return ""
	}
	return fmt.Sprintf("replicas are not ready in %s, such as %s", plural.Of(len(partitions), "partition"), mostTelling(partitions).example())
}

// topicsCatchingUp describes the replicas that this node has yet to bring back in sync. Those that move here don't
// count, because the cluster is as redundant without them as it was before. Nor do those without room, for which it
// would wait until somebody frees the disk.
func (v *View) topicsCatchingUp() string {
	if v.hasSlowLogs(v.self) {
		return "" // the logs keep it out of their in-sync sets, so it would never become ready
	}
	return v.missingOfTopics(func(p *trackedPartition) bool {
		return slices.Contains(p.Replicas, v.self) && p.isCatchingUp(v.self) && !slices.Contains(p.Incoming(), v.self) && !p.CopyOn(v.self).GetFull()
	})
}

// needs says why the partition can't spare a node, or returns "" if it can. It can always spare a replica that
// doesn't run, for which a restart may be the cure.
func (p *trackedPartition) needs(id uint64) string {
	if !slices.Contains(p.nodes(), id) && !slices.Contains(p.unanswered(), id) || p.copyState(id) < copySilent {
		return ""
	}
	minimum := p.topic.minimum()
	remains := func(other uint64) bool { return other != id && p.copyState(other) == copyInSync }
	remainsAfterMove := func(other uint64) bool { return remains(other) || other != id && slices.Contains(p.Incoming(), other) }
	switch kept := count(p.Isr, remains); {
	case kept >= minimum:
		if slices.Contains(p.Move.GetTarget(), id) && count(p.Move.Target, remainsAfterMove) < minimum { // the move may end before the node has stopped
			return p.title() + " moves to replicas that are below its minimum without the node"
		}
		return ""
	case p.state == client.PartitionOffline:
		return p.example() + " is offline, and may need the node"
	case slices.Equal(p.Isr, []uint64{id}):
		return because(p.title()+" has its only in-sync copy on the node", p.describe(p.lacking(p.Replicas)))
	default:
		return because(fmt.Sprintf("%s would keep %s in sync, and writes need %d", p.title(), plural.Of(kept, "replica"), minimum), p.describe(p.lacking(p.Replicas)))
	}
}

// changes reports whether the partition's replicas are catching up or moving.
func (p *trackedPartition) changes() bool {
	return p.state == client.PartitionMoving || slices.ContainsFunc(p.Replicas, p.isCatchingUp)
}

// TopicHoldings is what a node has of all topics.
type TopicHoldings struct {
	Replicas, Leaders int
	// Dropping counts the former replicas whose data the node has yet to delete. It leaves out those that
	// the node can't delete, because it is down or lacks the code.
	Dropping int
	// Progress describes one of the tracked partitions that have not left the node, or is "".
	Progress string
}

// TopicHoldings returns what keeps a node from being drained.
func (v *View) TopicHoldings(id uint64) (out TopicHoldings) {
	n := v.node(id)
	for _, t := range v.Topics {
		for _, p := range t.GetPartitions() {
			if slices.Contains(p.Replicas, id) || slices.Contains(p.Move.GetTarget(), id) || p.CopyOn(id) != nil {
				out.Replicas++
			}
			if p.Leader == id {
				out.Leaders++
			}
			if slices.Contains(p.Dropping, id) && n.mayRun() && n.record.Declares(p.Topic) {
				out.Dropping++
			}
		}
	}
	held := v.trackedWhere(func(p *trackedPartition) bool {
		return p.state != client.PartitionHealthy && slices.Contains(p.nodes(), id)
	})
	if len(held) > 0 {
		p := mostTelling(held)
		out.Progress = p.example()
		if p.state == client.PartitionOffline || p.state == client.PartitionMoveStuck {
			out.Progress += ": " + p.nextStep()
		}
	}
	return out
}

// HasTrackedTopics reports whether any topic is tracked.
func (v *View) HasTrackedTopics() bool { return len(v.tracked) > 0 }
