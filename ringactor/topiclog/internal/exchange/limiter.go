package exchange

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/process/extension"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/schedule"
)

// SharedLimiter is a node's [schedule.QueueLimiter] behind a lock. The leaders and the dispatcher call it directly, so
// an append on an idle link pays no message for its admission.
type SharedLimiter struct {
	// mu guards limiter, and the tickets that stand in it.
	mu      sync.Mutex
	limiter schedule.QueueLimiter
}

var limiterSlot = extension.NewSlot()

// LimiterOf returns the limiter of an actor system.
func LimiterOf(system *actor.ActorSystem) *SharedLimiter {
	return extension.Get(system, limiterSlot, func() *SharedLimiter { return &SharedLimiter{} })
}

// change runs a function under the lock, and then wakes the partitions whose turn has come on some ways.
func (g *SharedLimiter) change(do func(), ways ...schedule.Way) {
	for _, t := range g.changeAndCall(do, ways) {
		t.Wake()
	}
}

func (g *SharedLimiter) changeAndCall(do func(), ways []schedule.Way) (called []*schedule.Ticket) {
	g.mu.Lock()
	defer g.mu.Unlock()
	do()
	for _, way := range ways {
		called = append(called, g.limiter.Call(way)...)
	}
	return called
}

// Room returns how many bytes a partition may queue. If that is 0, its ticket is woken later.
func (g *SharedLimiter) Room(t *schedule.Ticket, ways []schedule.Way, now time.Duration) (room int) {
	g.change(func() { room = g.limiter.Room(t, ways, now) }, ways...)
	return room
}

// Leave ends a partition's turn, or gives up its place.
func (g *SharedLimiter) Leave(t *schedule.Ticket, ways []schedule.Way, used int) {
	g.change(func() { g.limiter.Leave(t, used) }, ways...)
}

// State returns the state of a way, and whether a topic is waiting for it.
func (g *SharedLimiter) State(way schedule.Way, topic string) (path schedule.Path, hasQueue bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.limiter.State(way, topic)
}

// Delivery is a note for a [Send]. It lets the leader tell the time in its own queue from the follower's lag.
type Delivery struct {
	note      *logpb.Note
	Size      int
	arrivedAt atomic.Int64
}

// ArrivedAt returns when the peer got the note, or 0 if no receipt has said so.
func (d *Delivery) ArrivedAt() time.Duration { return time.Duration(d.arrivedAt.Load()) }

// NewDelivery counts a note as queued, so the caller must send it.
func (g *SharedLimiter) NewDelivery(note *logpb.Note, node uint64, lane Lane) *Delivery {
	d := &Delivery{note: note, Size: note.SizeVT()}
	g.change(func() { g.limiter.Queue(schedule.Way{Node: node, Lane: lane}, note.TopicId, d.Size) })
	return d
}

// Submit passes a request with appends on to another node when it is its turn. The sender gets the answer.
type Submit struct {
	to      Peer
	request *logpb.Request
	size    int
}

// IgnoreDeadLetterLogging keeps users' events out of protoactor's log.
func (*Submit) IgnoreDeadLetterLogging() {}

// NewSubmit counts a request as queued, so the caller must send it.
func (g *SharedLimiter) NewSubmit(request *logpb.Request, to Peer) *Submit {
	m := &Submit{to: to, request: request, size: request.SizeVT()}
	g.change(func() { g.limiter.Queue(schedule.Way{Node: to.Node, Lane: calls}, request.TopicId, m.size) })
	return m
}
