package router

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// A run is a send to an ordinary actor, together with the sends of the same type to the same key that have followed it
// while it waited in the router's mailbox. The router handles a run as one request, which is several times cheaper. Any
// other message to that actor ends the run, so that no send overtakes it.
//
// Each send of a run has a number of its own, so the server can't tell a run from single sends. Say that a run has the
// numbers 10 to 19, and that the server refuses 13. The router then ends 10 to 12 as delivered, makes 13 a dead letter,
// and goes on with a run of 14 to 19.

// maxRun is the most sends in a run. They fit into one message to the server.
const maxRun = 256

// joinRun reports whether a send has joined the run that waits for the router.
func (s *slot) joinRun(key string, packed *anypb.Any) bool {
	if len(packed.GetValue()) > protocol.MaxFurtherSend {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.run
	if q == nil || q.key != key || q.content.GetTypeUrl() != packed.GetTypeUrl() || len(q.more)+1 == maxRun {
		return false
	}
	q.more = append(q.more, packed.GetValue())
	return true
}

// endRun lets no further send join a request. s may be nil.
func (s *slot) endRun(q *request) {
	if s == nil || q.sender != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.run == q {
		s.run = nil
	}
}

// acceptRun takes a run as a whole if all of its sends can go to their partition. Otherwise it takes them one by one, so
// that each is refused or accepted by itself.
func (r *router) acceptRun(ctx actor.Context, q *request) {
	q.joined = len(q.more)
	if q.joined == 0 || r.hasRoomForRun(q) {
		r.accept(ctx, q)
		return
	}
	kind, key, url, s, more := q.kind, q.key, q.content.GetTypeUrl(), q.slot, q.more
	q.more, q.joined = nil, 0
	s.inFlight.Add(int64(len(more)))
	r.accept(ctx, q)
	for _, value := range more {
		next := newPacked(kind, key, &anypb.Any{TypeUrl: url, Value: value})
		next.slot = s
		r.accept(ctx, next)
	}
}

func (r *router) hasRoomForRun(q *request) bool {
	k := r.kinds[q.kind]
	if k == nil || k.kind == nil || k.resize != nil || r.draining {
		return false
	}
	q.measure()
	to, failure := k.destination(q)
	limits := r.cfg.Limits
	return failure == nil && !to.waiting().exceeds(limits.Partition, q) && !k.usage.exceeds(limits.Kind, q) &&
		!r.usage.exceeds(limits.Total, q)
}

// endSends ends the first sends of a run, but never its last one. They are delivered if answer is nil. The run counts
// towards the limits as a whole until it is finished.
func (r *router) endSends(ctx actor.Context, q *request, count int, answer proto.Message, now time.Duration) {
	if count == 0 {
		return
	}
	if answer == nil {
		q.route.metrics.observeSends(uint64(count), now-q.arrived) //nolint:gosec // it is a count
		q.skip(count)
		return
	}
	for range count {
		q.route.metrics.observe(now-q.arrived, answer)
		r.respond(ctx, q, answer)
		q.skip(1)
	}
}

// skip makes a later send of a run the first. It leaves the old content alone, which a stream may still be encoding.
func (q *request) skip(count int) {
	q.content = &anypb.Any{TypeUrl: q.content.GetTypeUrl(), Value: q.more[count-1]}
	q.more = q.more[count:]
	q.number += uint64(count) //nolint:gosec // it is a count
}
