package delivery

import (
	"container/list"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	pb "github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/deliverypb"
)

const (
	// tick is how often a queue with workers looks for deadlines that have passed.
	tick = 100 * time.Millisecond
	// A node reads a queue's head every busyWatch while the queue has open records, which another node may release at
	// any time. Otherwise only operators cause notices, and it reads the head every idleWatch.
	busyWatch, idleWatch = 250 * time.Millisecond, 2 * time.Second
	// requestTimeout limits the work of a task that doesn't wait for records.
	requestTimeout = 10 * time.Second
)

// Config says how a [Dispatcher] serves its queues.
type Config struct {
	// Rules returns the rules of a queue with some settings. It must not block.
	Rules func([]Setting) Rules
	// IsOneByOne means that each record is handled by a call of its own, and acknowledged by itself.
	IsOneByOne bool
	// MayCopy is optional. It returns an error unless a user may copy the records of one topic to another.
	MayCopy func(user, from, to string) error
}

// Dispatcher hands out the records of queues to the workers of one node. It is safe for concurrent use.
//
// Whatever blocks runs as a task or in a caller's goroutine, and never while mu is held. So it also runs in the test kit.
type Dispatcher struct {
	store  *Store
	config Config
	system *actors.System
	env    actors.Env
	logs   *topiclog.Client

	// mu guards the rest, and all queues, slots and members.
	mu     sync.Mutex
	queues map[string]*queue
	// moving has the names of the queues for which a task of MoveDead runs.
	moving map[string]bool
	// filled has the slots whose buffers have records, with the oldest first. bufferedBytes is their memory.
	filled        list.List
	bufferedBytes int
	// answers counts the answers of keys, so that a slot can tell whether one is newer than its status.
	answers  uint64
	logged   backoff.LogLimit
	isClosed bool
}

// NewDispatcher returns a dispatcher for the queues in a store.
func NewDispatcher(store *Store, config Config) *Dispatcher {
	system := actors.Of(store.system.Root)
	return &Dispatcher{
		store: store, config: config, system: system, env: system.Env(),
		logs: topiclog.NewClient(store), queues: map[string]*queue{}, moving: map[string]bool{},
	}
}

// queue is what a node knows about one queue. It exists while it has members, or dead records to copy.
type queue struct {
	*Dispatcher
	name      string
	rules     Rules
	stepRules *pb.Rules
	// life counts how often the queue was found to be deleted. A member belongs to one life.
	life    int
	members int

	slots map[topic.Key]*slot
	// active has the slots that need more than a read at the end of their log, so an idle partition costs a poll nothing.
	// A poll begins at the index turn, which lets the partitions take turns.
	active []*slot
	turn   int
	// waiters has the members that wait for records, with the longest wait first.
	waiters list.List
	// demandUntil is when a waiter should ask for another partition, if the last read on demand hasn't ended by then.
	demandUntil time.Duration

	noticeCount uint64
	watchedAt   time.Duration
	isWatching  bool
	// table is the copy of the metadata at the last tick, and groups a hash of the kind's Raft groups in it.
	table    *topicview.Table
	groups   uint64
	stopTick func()
}

// Join adds a member without partitions to a queue, which it creates if necessary. id is empty unless the member can
// return in another session. wake is called once for each [Member.Await] that has returned false, and must not block.
func (d *Dispatcher) Join(ctx context.Context, name, id string, wake func()) (*Member, error) {
	answer, err := d.store.request(ctx, headKey(name), &pb.ReadHead{Creates: true})
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isClosed {
		return nil, context.Canceled
	}
	q := d.queues[name]
	if q == nil {
		q = &queue{Dispatcher: d, name: name, slots: map[topic.Key]*slot{}, noticeCount: answer.Head.NoticeCount}
		q.watchedAt = d.env.Boot()
		q.followMetadata()
		q.stopTick = d.start(0, q.keepTicking)
		d.queues[name] = q
	}
	q.setRules(answer.Head)
	q.members++
	m := &Member{
		queue: q, life: q.life, wake: wake, holder: d.newHolder(),
		slots: map[*slot]bool{}, held: map[topic.Key]bool{},
	}
	if id != "" {
		m.id = xxhash.Sum64String(id) | 1
	}
	return m, nil
}

// Close ends all tasks. The records that members hold return when their locks end.
func (d *Dispatcher) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.isClosed = true
	for _, name := range slices.Sorted(maps.Keys(d.queues)) {
		q := d.queues[name]
		q.stopTick()
		for _, s := range q.sortedSlots() {
			q.drop(s)
		}
	}
	clear(d.queues)
}

func (d *Dispatcher) start(timeout time.Duration, work func(context.Context)) (cancel func()) {
	return d.system.Go(d.store.kind.Name, timeout, work)
}

// newHolder returns a random number other than 0, so that no holder comes again after a restore.
func (d *Dispatcher) newHolder() uint64 { return xxhash.Sum64String(d.env.NewID().String()) | 1 }

func (q *queue) sortedSlots() []*slot {
	return slices.SortedFunc(maps.Values(q.slots), func(a, b *slot) int { return compareKeys(a.key, b.key) })
}

func (q *queue) setRules(h *pb.Head) {
	rules := q.config.Rules(settingsOf(h))
	if rules == q.rules {
		return
	}
	hasOtherReads := rules.WantsAll != q.rules.WantsAll
	q.rules = rules
	q.stepRules = &pb.Rules{
		LockMs: rules.Lock.Milliseconds(), BackoffMs: rules.Backoff.Milliseconds(),
		Attempts: uint32(rules.Attempts), MaxOpen: uint32(rules.MaxOpen), IsOneByOne: q.config.IsOneByOne,
	}
	for _, s := range q.sortedSlots() {
		if hasOtherReads {
			s.stopReading()
			q.dropBuffer(s)
		}
		s.copyAt = 0
		q.reload(s)
	}
}

func (q *queue) keepTicking(ctx context.Context) {
	for isUsed := true; isUsed && live.Sleep(ctx, q.store.system, tick) == nil; {
		isUsed = q.onTick()
	}
}

// onTick reports whether the queue is still in use.
func (q *queue) onTick() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.isClosed || q.members == 0 && len(q.slots) == 0 {
		delete(q.queues, q.name)
		return false
	}
	now := q.env.Boot()
	q.expireBuffers(now)
	q.followMetadata()
	q.pruneActive()
	interval := idleWatch
	for _, s := range slices.Clone(q.active) {
		q.advance(s)
		if s.status.GetOpen() > 0 {
			interval = busyWatch
		}
	}
	if !q.isWatching && now-q.watchedAt >= interval {
		q.isWatching = true
		q.watchedAt = now
		q.start(requestTimeout, q.watch)
	}
	return true
}

// pruneActive keeps turn at the slot that is next.
func (q *queue) pruneActive() {
	kept, turn := q.active[:0], q.turn
	for i, s := range q.active {
		s.isActive = !s.isDropped && !s.isIdle()
		if s.isActive {
			kept = append(kept, s)
		} else if i < q.turn {
			turn--
		}
	}
	clear(q.active[len(kept):])
	q.active, q.turn = kept, turn
}

// followMetadata repeats the reads that went to a former leader, because a dead one never answers. It also reloads all
// slots when the kind has other groups, since a repair may have taken their keys back in time.
func (q *queue) followMetadata() {
	table := q.store.view.Table()
	if table == q.table {
		return
	}
	groups := table.State.Kind(q.store.kind.Name).GetId()
	for p := range table.State.KindPartitionsOf(q.store.kind.Name) {
		groups = groups*31 + p.GetGroupId()
	}
	hasOtherGroups := groups != q.groups
	hasSameTopics := q.table != nil && table.State.SameTable(q.table.State)
	q.table, q.groups = table, groups
	if hasSameTopics && !hasOtherGroups {
		return
	}
	for _, s := range q.sortedSlots() {
		if leader := q.leaderOf(s.key); leader != s.leader {
			s.leader = leader
			s.stopReading()
		}
		s.isStale = s.isStale || hasOtherGroups
		q.advance(s)
	}
}

func (d *Dispatcher) leaderOf(key topic.Key) uint64 {
	_, p := d.store.view.Partition(key.Topic, key.Partition)
	return p.GetLeader()
}

// watch reads the head, and reloads the slots that its new notices name.
func (q *queue) watch(ctx context.Context) {
	answer, err := q.store.request(ctx, headKey(q.name), &pb.ReadHead{})
	q.mu.Lock()
	defer q.mu.Unlock()
	q.isWatching = false
	if err != nil {
		return
	}
	h := answer.Head
	if h == nil {
		q.life++
		for q.waiters.Len() > 0 {
			q.waiters.Front().Value.(*Member).rouse()
		}
		return
	}
	q.setRules(h)
	missed := h.NoticeCount - q.noticeCount // huge if the head has gone back in time
	q.noticeCount = h.NoticeCount
	if missed == 0 {
		return
	}
	isComplete := missed <= uint64(len(h.Notices))
	for _, s := range q.sortedSlots() {
		if !isComplete || slices.ContainsFunc(h.Notices[len(h.Notices)-int(missed):], s.hasMissed) {
			q.reload(s)
		}
	}
}

// wakeFor wakes as many waiting members as a slot has work for.
func (q *queue) wakeFor(s *slot) (hasWoken bool) {
	now := q.env.Boot()
	wanted := s.freshCount()
	if q.isReady(s, now, true) {
		wanted = max(wanted, 1) // the worker that takes the records that are due wakes the next
	}
	for e := q.waiters.Front(); e != nil && wanted > 0; {
		m := e.Value.(*Member)
		e = e.Next()
		if _, has := m.slots[s]; has && q.isReady(s, now, m.allowsSuspect) {
			m.rouse()
			hasWoken = true
			wanted--
		}
	}
	return hasWoken
}

// passOn follows a poll or a wait, whose member may have been woken for records that it hasn't taken. It looks at only a
// few slots, and leaves the others to the next tick.
func (q *queue) passOn() {
	const maxLooks = 16
	for i := 0; i < min(len(q.active), maxLooks) && q.waiters.Len() > 0; i++ {
		if q.wakeFor(q.active[(q.turn+i)%len(q.active)]) {
			return
		}
	}
}

// isReady reports whether a poll would do something for a slot.
func (q *queue) isReady(s *slot, now time.Duration, allowsSuspect bool) bool {
	return s.isUsable(now) &&
		(s.hasFresh() || s.isDue(now, allowsSuspect) || s.needsRead(1) && now >= q.demandUntil)
}
