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
	// justMoved has the partitions whose new copies may be missing from the reports of room.
	justMoved map[partitionKey]bool
}

// repairs is what a planner knows about broken replicas.
type repairs struct {
	unfit map[partitionKey][]uint64
	// givenUp lists the nodes of the replicas that a partition has given up, until it is whole again.
	givenUp map[partitionKey][]uint64
	// blamed has the node of each replica that keeps failing or has no room, while its partition works elsewhere, and evidence counts them.
	blamed   map[partitionKey]uint64
	evidence map[uint64]int
	shunned  map[uint64]shun
}

// shun keeps new replicas away from a node until the time ends, unless the node restarts and so gets another
// generation. pause is the length of the last such wait, from which the next one grows.
type shun struct {
	generation  uint64
	pause, ends time.Duration
}

func newRepairs() repairs {
	return repairs{
		unfit: map[partitionKey][]uint64{}, givenUp: map[partitionKey][]uint64{},
		blamed: map[partitionKey]uint64{}, evidence: map[uint64]int{}, shunned: map[uint64]shun{},
	}
}

// findTroubles looks for the replicas of a partition that have been broken for the replacement delay.
func (r *round) findTroubles(p *partitionView) {
	key := keyOf(p.Partition)
	failsToBegin := p.Unused && len(p.electable) > 0 && len(p.Failing) > 0 // it has nothing to copy, and opens elsewhere
	switch {
	case len(p.electable) == len(p.Replicas) && p.Move == nil && len(p.Lagging) == 0:
		r.forgetTroubles(key)
	case p.vacant && p.Handover == nil && !failsToBegin || slices.Contains(p.Failing, p.Leader): // there is nothing to copy from, and nothing says that the nodes are to blame
		r.setTroubles(key, 0, nil)
	default:
		var blamed uint64
		broken := filter(p.Replicas, func(node uint64) bool { return r.isBroken(p, node) })
		if len(broken) == 1 && (slices.Contains(p.Failing, broken[0]) || p.CopyOn(broken[0]).GetFull()) {
			blamed = broken[0]
		}
		r.setTroubles(key, blamed, r.unfitFor(p, broken))
	}
}

func (pl *Planner) forgetTroubles(key partitionKey) {
	pl.setTroubles(key, 0, nil)
	delete(pl.repairs.givenUp, key)
}

func (pl *Planner) setTroubles(key partitionKey, blamed uint64, unfit []uint64) {
	r := &pl.repairs
	if before, ok := r.blamed[key]; ok {
		delete(r.blamed, key)
		if r.evidence[before]--; r.evidence[before] == 0 {
			delete(r.evidence, before)
		}
	}
	if blamed != 0 {
		r.blamed[key] = blamed
		r.evidence[blamed]++
	}
	if slices.Equal(unfit, r.unfit[key]) {
		return
	}
	if delete(r.unfit, key); len(unfit) > 0 {
		r.unfit[key] = unfit
	}
	pl.wantReplicas(afterBacklog)
}

// noteAvoided finds the nodes that should get no new replicas.
func (pl *Planner) noteAvoided() {
	evidence := maps.Clone(pl.repairs.evidence)
	for _, node := range slices.Sorted(maps.Keys(pl.repairs.shunned)) {
		s := pl.repairs.shunned[node]
		if pl.State.Node(node).GetGeneration() != s.generation {
			delete(pl.repairs.shunned, node)
		} else if _, fails := evidence[node]; !fails && s.ends > pl.waits.now {
			evidence[node] = 0 // it comes after the nodes that fail right now
		}
	}
	avoided := slices.SortedFunc(maps.Keys(evidence), func(a, b uint64) int { return cmp.Or(cmp.Compare(evidence[b], evidence[a]), cmp.Compare(a, b)) })
	if len(avoided) != len(pl.Avoided) || slices.ContainsFunc(pl.Avoided, func(node uint64) bool { return !slices.Contains(avoided, node) }) {
		pl.balance.outdate()
		pl.wantReplicas(soon)
		pl.wantLeaders(soon)
	}
	pl.Avoided = avoided
}

// nextEnd returns when the next node stops being shunned, or 0.
func (r *repairs) nextEnd(now time.Duration) (next time.Duration) {
	for _, node := range slices.Sorted(maps.Keys(r.shunned)) {
		if ends := r.shunned[node].ends; ends > now {
			next = earliest(next, ends)
		}
	}
	return next
}

// isBroken reports whether a running node's replica is of no use, and shows no sign of getting better.
func (r *round) isBroken(p *partitionView, node uint64) bool {
	switch c := p.CopyOn(node); {
	case !r.IsUp(node), c.GetHeld():
		return false
	case slices.Contains(p.electable, node):
		return slices.Contains(p.Lagging, node)
	default: // an app needn't report progress, so only progress that stands still is a sign
		return !r.State.IsOpen(c) || slices.Contains(p.Failing, node) || c.Full || c.Progress != nil
	}
}

// unfitFor returns the nodes that a partition must leave, or stay away from.
func (r *round) unfitFor(p *partitionView, broken []uint64) []uint64 {
	key := keyOf(p.Partition)
	before := r.repairs.givenUp[key]
	unfit := filter(before, func(node uint64) bool { return !slices.Contains(p.Target(), node) })
	room := max(maxGivenUp, int(p.topic.ReplicationFactor)) - len(before)
	for _, node := range broken {
		if slices.Contains(p.Target(), node) && r.isBeyondHope(p, node) && room > 0 {
			unfit, room = append(unfit, node), room-1
		}
	}
	return unfit
}

// isBeyondHope reports whether a broken replica has made no progress for the replacement delay. The wait goes on
// through elections.
func (r *round) isBeyondHope(p *partitionView, node uint64) bool {
	stage := goal{cause: repair, node: node, stage: p.CopyOn(node).GetProgress().GetOffset()}
	return r.waits.isOver(keyOf(p.Partition), stage, max(r.ReplacementDelay, leastRepairDelay))
}

// giveUp remembers the broken replicas that a move leaves.
func (r *round) giveUp(p *partitionView, target []uint64) {
	key := keyOf(p.Partition)
	for _, node := range r.repairs.unfit[key] {
		if slices.Contains(target, node) || slices.Contains(r.repairs.givenUp[key], node) {
			continue
		}
		r.repairs.givenUp[key] = append(r.repairs.givenUp[key], node)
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
