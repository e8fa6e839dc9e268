package topicelections

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// resignTimeout is how long a leader may take to resign.
const resignTimeout = 2 * time.Second

// Waits measures for how long partitions have been waiting. A wait begins when a plan first asks about it, and is
// forgotten by a plan that doesn't. The zero value is ready for use.
type Waits struct {
	now, next     time.Duration
	before, since map[wait]time.Duration
}

// wait identifies what a partition waits for. If any of its fields changes, the wait begins again.
type wait struct {
	partitionKey
	cause cause
	// node and stage are the replica and its progress for the cause repair. Otherwise stage is the leader epoch.
	node, stage uint64
}

type partitionKey struct {
	topic string
	index uint32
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
)

// Begin starts a new plan. Waits that this plan doesn't ask about are forgotten.
func (w *Waits) Begin(now time.Duration) {
	w.now, w.next, w.before, w.since = now, 0, w.since, map[wait]time.Duration{}
}

// Next returns the earliest deadline that the last plan was waiting for, or 0.
func (w *Waits) Next() time.Duration { return w.next }

// IsDue reports whether a deadline that the last plan was waiting for has passed.
func (w *Waits) IsDue(now time.Duration) bool { return w.next != 0 && now >= w.next }

func (w *Waits) reached(at time.Duration) bool {
	if at > w.now && (w.next == 0 || at < w.next) {
		w.next = at
	}
	return at <= w.now
}

// lasted reports whether a partition has waited for d within its present leader epoch.
func (w *Waits) lasted(p *metadata.Partition, why cause, d time.Duration) bool {
	return w.isOver(wait{partitionKey: keyOf(p), cause: why, stage: p.LeaderEpoch}, d)
}

func (w *Waits) isOver(key wait, d time.Duration) bool {
	since, ok := w.before[key]
	if !ok {
		since = w.now
	}
	w.since[key] = since
	return w.reached(since + d)
}

// HandedOver reports whether the leader of a partition has resigned, or has had its time to do so.
func (w *Waits) HandedOver(p *metadata.Partition) bool {
	return p.Handover != nil && (p.Handover.Resigned || w.lasted(p, resignation, resignTimeout))
}
