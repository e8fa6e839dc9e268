package delivery

import (
	"container/list"
	"context"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	pb "github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/deliverypb"
)

// Member takes records from some partitions of a queue. It stands for a session of one of Kafka's clients, or for all
// workers of a node in Go. It is safe for concurrent use.
type Member struct {
	queue *queue
	life  int
	wake  func()
	// id is a hash of the member's id, or 0. holder is random.
	id, holder uint64

	// slots has its partitions. A value is true once the member's earlier sessions have been evicted there.
	slots map[*slot]bool
	// held has the partitions in which it may hold records.
	held map[topic.Key]bool
	// waiting is its place among the queue's waiters, or nil.
	waiting       *list.Element
	allowsSuspect bool
	hasLeft       bool
}

// Rules returns the queue's present rules.
func (m *Member) Rules() Rules {
	m.queue.mu.Lock()
	defer m.queue.mu.Unlock()
	return m.queue.rules
}

// IsObsolete reports whether the queue has been deleted since the member joined. It should leave then.
func (m *Member) IsObsolete() bool {
	m.queue.mu.Lock()
	defer m.queue.mu.Unlock()
	return m.life != m.queue.life
}

// Add gives the member further partitions.
func (m *Member) Add(keys ...topic.Key) {
	q := m.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if m.hasLeft || q.isClosed {
		return
	}
	for _, key := range keys {
		s := q.slots[key]
		if s == nil {
			s = &slot{queue: q, key: key, leader: q.leaderOf(key)}
			q.slots[key] = s
		}
		if _, has := m.slots[s]; !has {
			m.slots[s] = false
			s.members++
			q.advance(s)
		}
	}
}

// Remove takes partitions from the member. It can still acknowledge the records that it holds there.
func (m *Member) Remove(keys ...topic.Key) {
	q := m.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, key := range keys {
		m.remove(q.slots[key])
	}
}

func (m *Member) remove(s *slot) {
	if _, has := m.slots[s]; has {
		delete(m.slots, s)
		s.members--
		m.queue.advance(s)
	}
}

// Await reports whether a poll would have something to do. If not, the member's wake function is called once it has.
func (m *Member) Await(allowsSuspect bool) bool {
	q := m.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	now := q.env.Boot()
	for _, s := range q.active {
		if _, has := m.slots[s]; has && (q.isReady(s, now, allowsSuspect) || s.isUsable(now) && m.mustEvict(s)) {
			return true
		}
	}
	m.allowsSuspect = allowsSuspect
	if m.waiting == nil && !m.hasLeft {
		m.waiting = q.waiters.PushBack(m)
	}
	return false
}

// StopWaiting ends an Await, so that another member is woken instead.
func (m *Member) StopWaiting() {
	q := m.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	m.unlist()
	q.passOn()
}

func (m *Member) unlist() {
	if m.waiting != nil {
		m.queue.waiters.Remove(m.waiting)
		m.waiting = nil
	}
}

func (m *Member) rouse() {
	m.unlist()
	m.wake()
}

func (m *Member) mustEvict(s *slot) bool {
	return m.id != 0 && slices.Contains(s.status.GetMembers(), m.id) && !m.slots[s]
}

// IsLoading reports whether the node is just finding out what one of the member's partitions has, or is reading it.
func (m *Member) IsLoading() bool {
	q := m.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.ContainsFunc(q.active, func(s *slot) bool {
		_, has := m.slots[s]
		return has && (s.isLoading && s.status == nil || s.reading != nil && s.reading.isOnDemand)
	})
}

// Leave ends the membership, and gives up the member's records with [Return] or [Abandon]. If that fails, they come
// back when their locks end. No poll of the member may be running.
func (m *Member) Leave(ctx context.Context, outcome Outcome) error {
	q := m.queue
	q.mu.Lock()
	if m.hasLeft {
		q.mu.Unlock()
		return nil
	}
	m.hasLeft = true
	m.unlist()
	held := slices.SortedFunc(maps.Keys(m.held), compareKeys)
	q.mu.Unlock()

	failures := make([]error, len(held))
	everything := &pb.Ack{To: math.MaxUint64, Outcome: pb.Outcome(outcome), Holder: m.holder}
	live.Each(ctx, q.system, len(held), maxSteps, func(i int) { failures[i] = q.acknowledge(ctx, held[i], everything) })

	q.mu.Lock()
	defer q.mu.Unlock()
	for _, s := range slices.SortedFunc(maps.Keys(m.slots), func(a, b *slot) int { return compareKeys(a.key, b.key) }) {
		m.remove(s)
	}
	q.members--
	q.passOn()
	return errors.Join(failures...)
}

// acknowledge takes a step for which no worker waits.
func (q *queue) acknowledge(ctx context.Context, key topic.Key, acks ...*pb.Ack) error {
	q.mu.Lock()
	step, askedAt := &pb.Step{TopicId: key.TopicID, Rules: q.stepRules, Acks: acks}, q.answers
	q.mu.Unlock()
	answer, err := q.ask(ctx, key, step)
	q.mu.Lock()
	defer q.mu.Unlock()
	if s := q.slots[key]; s != nil && err == nil {
		q.setStatus(s, answer.Status, askedAt)
		q.advance(s)
	}
	return err
}
