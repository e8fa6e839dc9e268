package leader

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

const (
	// drainPatience is for how long the oldest message may stay in an outbox that still counts as draining.
	drainPatience = 2 * time.Second
	// backlogAge is how long the leader caches its analysis of which keys have caused a queue's backlog.
	backlogAge = time.Second
	// crowdedFor is how long a receiver's report of a backlog stays valid. maxCrowded limits the pairs of keys for
	// which such reports are kept.
	crowdedFor = 10 * time.Second
	maxCrowded = 1024
)

// room tracks how full the queues of pending work are and whether they drain, so that turns can decide whether to add
// more work. It implements turn.Queues.
type room struct {
	*shared
	counted int64 // this replica's part of Cluster.queued
	roomTerm
}

// roomTerm holds the observations of the queues that a leader forgets when its term ends. All times are on Env.Boot.
type roomTerm struct {
	oldest      uint64 // the number of the first message in the outbox
	oldestSince time.Duration
	backlogs    [len(messages.Places)]struct {
		messages.Backlog
		until time.Duration
	}
	crowded map[messages.Source]time.Duration // when each reported backlog expires
}

func (r *room) endTerm(actor.Context) { r.roomTerm = roomTerm{} }

// judge returns a turn.Room, which says whether the queues of the head can take more work.
func (r *room) judge() turn.Room {
	return turn.Room{Partition: &r.p, Tx: r.head.Tx(), Budget: r.replica.Budget()}
}

// count updates this replica's part of the node's total of queued bytes. Followers count, too.
func (r *room) count(state *replica.State) {
	bytes := messages.QueuedBytes(state.Tx())
	if state.Share.GetFilledBy() != 0 { // a split is filling this partition, and the parent counts the same records
		bytes = 0
	}
	if bytes != r.counted {
		r.cluster.queued.Add(bytes - r.counted)
		r.counted = bytes
	}
}

func (r *room) OtherQueues() int64 { return r.cluster.queued.Load() - r.counted }

func (r *room) Drains(tx *store.Tx) bool {
	now := r.env.Boot()
	for it := range messages.Outgoing(tx, 0) {
		if it.GetNumber() != r.oldest {
			r.oldest, r.oldestSince = it.GetNumber(), now
		}
		break
	}
	return now-r.oldestSince < drainPatience
}

func (r *room) BacklogOf(tx *store.Tx, place messages.Place) messages.Backlog {
	known := &r.backlogs[place-messages.Outbox]
	if now := r.env.Boot(); now >= known.until {
		known.Backlog, known.until = messages.BacklogOf(tx, place), now+backlogAge
	}
	return known.Backlog
}

func (r *room) IsCrowded(it *messages.Pending) bool {
	return len(r.crowded) > 0 && r.env.Boot() < r.crowded[it.Pair()]
}

// noteCrowded takes the numbers of outbox messages for which the receiver has reported a backlog, and remembers their
// pairs of sending and receiving key for crowdedFor.
func (r *room) noteCrowded(numbers []uint64) {
	for _, number := range numbers {
		if it := messages.Get(r.replica.State().Tx(), number); it != nil {
			if r.crowded == nil || len(r.crowded) == maxCrowded {
				r.crowded = map[messages.Source]time.Duration{}
			}
			r.crowded[it.Pair()] = r.env.Boot() + crowdedFor
		}
	}
}
