package topicelections

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
)

const (
	// leastRepairDelay is the shortest time after which a replica is given up. A healthy replica that catches up
	// reports its progress every five seconds.
	leastRepairDelay = 15 * time.Second
	// maxGivenUp is the number of replicas that a partition gives up before it is whole again, unless its replication
	// factor is higher. If its successors fail too, the fault is probably in its data.
	maxGivenUp = 3
)

// shunTimes is how long a node gets no new replicas after one of its replicas was given up. Only a new replica can
// show that its disk works again. A restart ends the wait.
var shunTimes = backoff.Policy{Min: 5 * time.Minute, Max: time.Hour}

// Troubles describes the replicas that don't work although their nodes run.
type Troubles struct {
	// Avoided lists the nodes that should get no new replicas of tracked topics, the worst first.
	Avoided []uint64
	// unfit lists, for some partitions, the nodes that they must leave or stay away from.
	unfit map[partitionKey][]uint64
}

// repairs is what a planner remembers about the replicas that it has given up.
type repairs struct {
	// givenUp lists their nodes, until the partition is whole again.
	givenUp map[partitionKey][]uint64
	shunned map[uint64]shun
}

type shun struct {
	generation  uint64
	pause, ends time.Duration
}

// findTroubles looks for the replicas that have been broken for the replacement delay, and for nodes with failing disks.
func (r *round) findTroubles() {
	evidence, givenUp := map[uint64]int{}, map[partitionKey][]uint64{}
	r.unfit = map[partitionKey][]uint64{}
	for i := range r.parts {
		p := &r.parts[i]
		if len(p.electable) == len(p.Replicas) && p.Move == nil && len(p.Lagging) == 0 {
			continue
		}
		if before := r.repairs.givenUp[keyOf(p.Partition)]; before != nil {
			givenUp[keyOf(p.Partition)] = before
		}
		// Without a working leader there is nothing to copy from, and nothing says that the nodes are to blame.
		if p.vacant || slices.Contains(p.Failing, p.Leader) {
			continue
		}
		broken := filter(p.Replicas, func(node uint64) bool { return r.isBroken(p, node) })
		if len(broken) == 1 && slices.Contains(p.Failing, broken[0]) {
			evidence[broken[0]]++
		}
		r.noteUnfit(p, broken)
	}
	r.repairs.givenUp = givenUp
	maps.DeleteFunc(r.repairs.shunned, func(node uint64, s shun) bool { return r.State.Node(node).GetGeneration() != s.generation })
	for node, s := range r.repairs.shunned {
		if s.ends > r.waits.now {
			evidence[node]++
		}
	}
	r.Avoided = slices.SortedFunc(maps.Keys(evidence), func(a, b uint64) int { return cmp.Or(cmp.Compare(evidence[b], evidence[a]), cmp.Compare(a, b)) })
	for _, node := range r.Avoided {
		r.waits.reached(r.repairs.shunned[node].ends)
	}
}

// isBroken reports whether a running node's replica is of no use, and shows no sign of getting better.
func (r *round) isBroken(p *part, node uint64) bool {
	switch c := p.CopyOn(node); {
	case !r.IsUp(node), c.GetHeld():
		return false
	case slices.Contains(p.electable, node):
		return slices.Contains(p.Lagging, node)
	default: // an app needn't report progress, so only progress that stands still is a sign
		return !r.State.IsOpen(c) || slices.Contains(p.Failing, node) || c.Progress != nil
	}
}

func (r *round) noteUnfit(p *part, broken []uint64) {
	key := keyOf(p.Partition)
	before := r.repairs.givenUp[key]
	unfit := filter(before, func(node uint64) bool { return !slices.Contains(p.Target(), node) })
	room := max(maxGivenUp, int(p.topic.ReplicationFactor)) - len(before)
	for _, node := range broken {
		stage := wait{partitionKey: key, cause: repair, node: node, stage: p.CopyOn(node).GetProgress().GetOffset()}
		if slices.Contains(p.Target(), node) && r.waits.isOver(stage, max(r.ReplacementDelay, leastRepairDelay)) && room > 0 {
			unfit, room = append(unfit, node), room-1
		}
	}
	if len(unfit) > 0 {
		r.unfit[key] = unfit
	}
}

// noteMove remembers the broken replicas that a move gives up.
func (r *round) noteMove(p *part, target []uint64) {
	key := keyOf(p.Partition)
	for _, node := range r.unfit[key] {
		if slices.Contains(target, node) || slices.Contains(r.repairs.givenUp[key], node) {
			continue
		}
		r.repairs.givenUp[key] = append(r.repairs.givenUp[key], node)
		if r.repairs.shunned == nil {
			r.repairs.shunned = map[uint64]shun{}
		}
		if s := r.repairs.shunned[node]; s.ends <= r.waits.now {
			pause := shunTimes.After(s.pause)
			r.repairs.shunned[node] = shun{r.State.Node(node).GetGeneration(), pause, r.waits.now + pause}
		}
	}
}

// isUnfit reports whether a partition must leave any of the given nodes.
func (t Troubles) isUnfit(key partitionKey, nodes ...uint64) bool {
	return slices.ContainsFunc(t.unfit[key], func(node uint64) bool { return slices.Contains(nodes, node) })
}
