package router

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// This file has the requests that take a lane. The router never sees one that is answered soon. It adopts any other, and
// then treats it like a request that was delivered before a handover.

const (
	// The router's limits allow an eighth more than they say. The open requests of all lanes together get a part of that.
	laneShare = 16
	// maxLaneBytes is the largest request that takes a lane. A larger one spends its time in being copied.
	maxLaneBytes = 16 << 10
	// adoptedBase keeps the numbers of adopted requests apart from those of the streams.
	adoptedBase = 1 << 62
)

// laneRequests is what a request needs on the goroutines of its sender and of its actor. It is immutable.
type laneRequests struct {
	lanes   *lanes
	env     actors.Env
	router  *actor.PID
	maxOpen int64
	// maxBytes is the size of the largest request.
	maxBytes int

	latency     actors.Histogram
	succeeded   actors.Counter
	countFailed func(partition.Code)
}

func (k *kindRoute) newLaneRequests() laneRequests {
	limits, source, kind := k.r.cfg.Limits, k.r.metrics.source, k.kind
	maxOpen := min(limits.Partition.Requests, limits.Kind.Requests, limits.Total.Requests) / laneShare
	return laneRequests{
		lanes:     k.r.lanes,
		env:       k.r.env,
		router:    k.r.lanes.system.NewLocalPID(actors.NameRouter),
		maxOpen:   int64(maxOpen),
		maxBytes:  min(maxLaneBytes, min(limits.Partition.Bytes, limits.Kind.Bytes, limits.Total.Bytes)/max(maxOpen, 1)),
		latency:   k.metrics.latency,
		succeeded: k.metrics.counter(partition.CodeUnspecified),
		countFailed: func(code partition.Code) {
			own := newKindMetrics(source, kind) // the route's belong to the router's turns
			own.count(code)
		},
	}
}

// laneRequestEnded tells a router that drains to look again.
type laneRequestEnded struct{}

// IgnoreDeadLetterLogging keeps it out of protoactor's log if the router has stopped.
func (*laneRequestEnded) IgnoreDeadLetterLogging() {}

// postRequest reports whether a lane has taken a request without headers.
func (ls *lanes) postRequest(q *request, sender *actor.PID) bool {
	l := ls.layoutOf(q.kind)
	isUsual := len(q.id) == 0 && q.trace == "" && (q.timeout == 0 || q.timeout >= ordinary.MinLaneTimeout)
	if !isUsual || len(q.content.GetValue()) > l.maxBytes || !l.allowsShortcuts() {
		return false
	}
	s, index := l.slotOf(q.key)
	lane := ls.laneAt(s, index, q.key)
	if lane == nil {
		return false
	}
	q.sender, q.viaLane = sender, l
	q.setDeadline(l.env.Boot())
	// A router that begins to drain either sees this request in the count, or is seen here.
	if ls.open.Add(1) <= l.maxOpen && !ls.isShut.Load() && lane.Post(q.key, q.content, q) {
		return true
	}
	q.viaLane = nil
	l.endRequest()
	return false
}

func (l *laneRequests) endRequest() {
	if l.lanes.open.Add(-1) == 0 && l.lanes.isShut.Load() {
		l.lanes.system.Root.Send(l.router, &laneRequestEnded{})
	}
}

// Times implements [ordinary.Caller].
func (q *request) Times() (arrived, deadline time.Duration, isDefault bool) {
	return q.arrived, q.deadline, q.defaultTimeout
}

// Answer implements [ordinary.Caller].
func (q *request) Answer(reply *protocol.Reply) {
	l, answer := q.viaLane, answerOf(reply)
	l.latency.Observe((l.env.Boot() - q.arrived).Seconds())
	if code := outcomeOf(answer); code == partition.CodeUnspecified {
		l.succeeded.Add(1)
	} else {
		l.countFailed(code)
	}
	l.lanes.system.Root.Send(q.sender, withHeaders(answer, reply.GetHeaders()))
	l.endRequest()
}

// NewNumber implements [ordinary.Caller].
func (q *request) NewNumber() uint64 { return adoptedBase + q.viaLane.lanes.adopted.Add(1) }

// GiveUp implements [ordinary.Caller].
func (q *request) GiveUp() {
	q.ambiguous = true
	q.viaLane.lanes.system.Root.Send(q.sender, q.unanswered("the node is stopping"))
	q.viaLane.endRequest()
}

func (r *router) adopt(ctx actor.Context, adoption ordinary.Adoption) {
	q, _ := adoption.Caller.(*request)
	if q.isCancelled {
		q.viaLane.endRequest()
		return
	}
	q.number = adoption.Number
	q.measure()
	q.route = r.route(q.kind)
	q.ambiguous, q.delivered, q.sentTo = true, true, r.cfg.NodeID
	q.content = nil
	r.handedOver[q.number] = q
	r.track(ctx, q)
}
