package topicelections

import (
	"cmp"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// resignTimeout is how long a leader may take to resign.
const resignTimeout = 2 * time.Second

// fullLeaderDelay is how long a leader without room keeps its place. Equal disks fill up and are freed at almost the same
// time, and all leaderships would otherwise follow the last and the first bit of room.
const fullLeaderDelay = 3 * time.Second

// Waits measures for how long partitions have been waiting. A wait begins when a plan first asks about it, and is
// forgotten by a plan that doesn't. The zero value is ready for use.
type Waits struct {
	now, next     time.Duration
	before, since map[partitionKey][]wait
}

// wait is a goal, and when a partition began to wait for it.
type wait struct {
	goal
	began time.Duration
}

// goal identifies what a partition waits for. If any of its fields changes, the wait begins again.
type goal struct {
	cause cause
	// node and stage are the replica and its progress for the cause repair. Otherwise stage is the leader epoch.
	node, stage uint64
}

type partitionKey struct {
	topic string
	index uint32
}

func (k partitionKey) compare(other partitionKey) int {
	return cmp.Or(cmp.Compare(k.topic, other.topic), cmp.Compare(k.index, other.index))
}

func keyOf(p *metadata.Partition) partitionKey { return partitionKey{p.Topic, p.Partition} }

// cause is the reason of a wait.
type cause uint8

const (
	resignation  cause = iota // the leader was asked to resign
	outage                    // there is no leader
	opening                   // enough replicas are ready for an election, and others may follow soon
	fewAnswers                // enough replicas are open to write, but too few of the in-sync set have told their ends
	lossAccepted              // the partition may go on with the best copy, once all have answered
	repair                    // a replica is out of sync, and isn't getting anywhere
	fullLeader                // the leader has no room, and another replica has
	noRoom                    // a move's new replica doesn't fit on its node
)

// Begin starts a new plan. Waits that this plan doesn't ask about are forgotten.
func (w *Waits) Begin(now time.Duration) {
	w.now, w.next, w.before, w.since = now, 0, w.since, map[partitionKey][]wait{}
}

// restart is like Begin for one partition. The waits of all others go on.
func (w *Waits) restart(key partitionKey) {
	clear(w.before)
	if waits, ok := w.since[key]; ok {
		w.before[key] = waits
		w.forget(key)
	}
	w.next = 0
}

func (w *Waits) forget(key partitionKey) { delete(w.since, key) }

// Next returns the earliest deadline that the last plan was waiting for, or 0.
func (w *Waits) Next() time.Duration { return w.next }

func (w *Waits) reached(at time.Duration) bool {
	if at > w.now {
		w.next = earliest(w.next, at)
	}
	return at <= w.now
}

// lasted reports whether a partition has waited for d within its present leader epoch.
func (w *Waits) lasted(p *metadata.Partition, why cause, d time.Duration) bool {
	return w.isOver(keyOf(p), goal{cause: why, stage: p.LeaderEpoch}, d)
}

func (w *Waits) isOver(key partitionKey, g goal, d time.Duration) bool {
	this := wait{g, w.now}
	for _, earlier := range w.before[key] {
		if earlier.goal == g {
			this = earlier
		}
	}
	if !slices.Contains(w.since[key], this) {
		w.since[key] = append(w.since[key], this)
	}
	return w.reached(this.began + d)
}

// HandedOver reports whether the leader of a partition has resigned, or has had its time to do so.
func (w *Waits) HandedOver(p *metadata.Partition) bool {
	return p.Handover != nil && (p.Handover.Resigned || w.lasted(p, resignation, resignTimeout))
}
