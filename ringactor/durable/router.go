package durable

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// router is the state that the leader keeps, during its term, for the router of one node.
type router struct {
	node, incarnation uint64
	pid               *actor.PID
	stream, position  uint64
	answered          uint64
	open              map[uint64]*request // received and not answered, by number
	ended             bool                // a later process has replaced it
	passives          passives
	watching          bool // it is told of the next event
}

func (r *router) openRequests() map[uint64]*request {
	if r == nil {
		return nil
	}
	return r.open
}

func (s *server) sortedRouters() []*router {
	out := make([]*router, 0, len(s.routers))
	for _, node := range slices.Sorted(maps.Keys(s.routers)) {
		out = append(out, s.routers[node])
	}
	return out
}

// receive accepts the requests of a router that fit what it sent before.
func (s *server) receive(ctx actor.Context, node uint64, m *Requests) {
	if !s.leads() || m.GetTerm() != s.term {
		s.redirect(ctx, ctx.Sender(), m.GetStream())
		if !s.leads() && m.GetTerm() == 0 && ctx.Sender() != nil {
			s.noteSearch(ctx, node, m)
		}
		return
	}
	r := s.routers[node]
	if r == nil || r.incarnation < m.GetIncarnation() {
		if r != nil {
			r.ended = true
		}
		r = &router{node: node, incarnation: m.GetIncarnation(), open: map[uint64]*request{}, passives: passives{low: s.around.low}}
		s.routers[node] = r
	}
	if r.incarnation > m.GetIncarnation() || m.GetStream() < r.stream {
		return // an earlier process of the node, or requests that were sent again
	}
	if m.GetStream() > r.stream {
		r.stream, r.position = m.GetStream(), 0
	}
	if m.GetPosition() != r.position+1 {
		s.redirect(ctx, ctx.Sender(), m.GetStream())
		return
	}
	r.position, r.pid, r.answered = m.GetPosition(), ctx.Sender(), max(r.answered, m.GetAnswered())
	r.passives.forget(r.answered)
	now := s.env.Boot()
	var refused []*Reply
	for _, q := range m.GetRequests() {
		if reply := s.accept(r, q, now); reply != nil {
			refused = append(refused, reply)
		}
	}
	for number, trace := range actors.TracesOf(ctx.MessageHeader()) {
		if q := r.open[number]; q != nil {
			q.trace = trace
		}
	}
	s.sendReplies(ctx, r, refused)
	s.fetch(ctx)
	s.flush(ctx)
}

// noteSearch is called when a router asks for the leader, which probably doesn't answer it. This node asks the leader, too: if its process has exited, the remote notices that at
// the first packet, and the election begins.
func (s *server) noteSearch(ctx actor.Context, node uint64, m *Requests) {
	s.searches[node] = actor.NewPID(ctx.Sender().GetAddress(), actors.NameRouter)
	if s.leader != nil && s.leader.GetNodeId() != node {
		leader := actor.NewPID(s.leader.GetAddress(), ctx.Self().GetId())
		actors.Send(actors.Default, ctx, leader, &Requests{Incarnation: m.GetIncarnation()})
	}
}

// answerSearches tells the routers that look for the leader that it is this node.
func (s *server) answerSearches(ctx actor.Context) {
	for _, node := range slices.Sorted(maps.Keys(s.searches)) {
		s.redirect(ctx, s.searches[node], 0)
	}
	clear(s.searches)
}

// accept queues a request, or returns the reason why it can't.
func (s *server) accept(r *router, q *Request, now time.Duration) *Reply {
	number := q.GetNumber()
	if _, open := r.open[number]; open || number <= r.answered {
		return nil
	}
	ofRuntime, maxBytes := isOfRuntime(q.GetKey(), q.GetMessage()), MaxMessage
	if ofRuntime {
		maxBytes = maxRuntimeMessage
	}
	switch {
	case q.GetMessage() == nil || len(q.GetKey()) > MaxKey || len(q.GetMessage().GetValue()) > maxBytes || len(q.GetId()) > MaxRequestID:
		return &Reply{Number: number, Failed: tooLong(q)}
	case !utf8.ValidString(q.GetKey()):
		return &Reply{Number: number, Failed: failedf(partition.CodeInvalid, "the key %q is not valid UTF-8", q.GetKey())}
	case s.open >= s.cfg.MaxOpen || s.bytes >= s.cfg.MaxOpenBytes || s.waiting.countOf(q.GetKey()) >= s.cfg.MaxOpen-s.cfg.MaxOpen/4:
		s.metrics.busy.Add(1)
		reply := &Reply{Number: number, Failed: busy(s.open)}
		r.passives.keepUnqueued(q.GetKey(), reply)
		return reply
	}
	s.order++
	request := &request{router: r, number: number, key: q.GetKey(), message: q.GetMessage(), id: q.GetId(), order: s.order, size: len(q.GetMessage().GetValue()) + len(q.GetKey())}
	request.arrived, request.ofRuntime, request.modulus = now, ofRuntime, q.GetModulus()
	request.timeout = time.Duration(min(q.GetTimeoutMs(), math.MaxInt32)) * time.Millisecond
	r.open[number] = request
	s.enqueue(request)
	s.open, s.bytes = s.open+1, s.bytes+request.size
	return nil
}

// tooLong says which limit a request exceeds.
func tooLong(q *Request) *partition.Failed {
	return &partition.Failed{Code: partition.CodeTooLarge, Message: fmt.Sprintf("the key has %d bytes, the message %d and the id %d, allowed are 1 to %d, %d and %d",
		len(q.GetKey()), len(q.GetMessage().GetValue()), len(q.GetId()), MaxKey, MaxMessage, MaxRequestID)}
}
