package durable

import (
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/lowered"
)

// maxPassiveBytes bounds the answers in the passives of one router.
const maxPassiveBytes = 256 << 10

// answerLost stands for an answer above maxPassiveBytes.
var answerLost = &partition.Failed{Code: partition.CodeUnavailable, Message: "the request had no effect, and its answer was lost: try again"}

// passives are the answers to a router's requests that had no effect, until the router confirms
// them. It may send such a request again, which must not run behind a later one of its key: it
// could have an effect then. So the entry with the later one's effect stores these answers, too.
type passives struct {
	byNumber map[uint64]*passive
	last     map[string]uint64 // the number of the latest one, by key
	order    []*passive        // oldest first
	bytes    int
	low      *lowered.Limits
}

type passive struct {
	key      string
	number   uint64
	previous uint64 // the number of the one before it with the same key, or 0
	reply    *Reply // nil while the request is to be evaluated again
	sent     bool   // the reply is final
	unqueued bool   // it was refused on arrival, without a look at the session
}

func (ps *passives) keep(key string, reply *Reply) *passive {
	p := ps.byNumber[reply.Number]
	if p == nil {
		if ps.byNumber == nil {
			ps.byNumber, ps.last = map[uint64]*passive{}, map[string]uint64{}
		}
		p = &passive{key: key, number: reply.Number, previous: ps.last[key]}
		ps.byNumber[p.number], ps.last[key] = p, p.number
		ps.order = append(ps.order, p)
	}
	ps.void(p)
	size := reply.SizeVT()
	if ps.bytes+size > ps.low.Int(lowered.PassiveBytes, maxPassiveBytes) && size > len(answerLost.Message) {
		reply = &Reply{Number: p.number, Failed: answerLost}
		size = reply.SizeVT()
	}
	p.reply = reply
	ps.bytes += size
	return p
}

// keepUnqueued keeps the refusal of a request on its arrival.
func (ps *passives) keepUnqueued(key string, reply *Reply) {
	if ps.byNumber[reply.Number] == nil {
		p := ps.keep(key, reply)
		p.sent, p.unqueued = true, true
	}
}

func (ps *passives) void(p *passive) {
	ps.bytes -= p.reply.SizeVT()
	p.reply, p.sent = nil, false
}

func (ps *passives) markSent(number uint64) {
	if p := ps.byNumber[number]; p != nil {
		p.sent = true
	}
}

// voidUnsent discards the answers that may depend on entries without an effect.
func (ps *passives) voidUnsent() {
	for _, p := range ps.order {
		if !p.sent {
			ps.void(p)
		}
	}
}

// forget drops the answers that the router has confirmed.
func (ps *passives) forget(upTo uint64) {
	for len(ps.order) > 0 && ps.order[0].number <= upTo {
		p := ps.order[0]
		ps.order[0] = nil
		ps.order = ps.order[1:]
		ps.void(p)
		delete(ps.byNumber, p.number)
		if ps.last[p.key] == p.number {
			delete(ps.last, p.key)
		}
	}
}

// passiveAnswer returns the earlier answer to a request without an effect, or nil if the request
// is to be evaluated.
func (b *batch) passiveAnswer(r *request) *Reply {
	p := r.router.passives.byNumber[r.number]
	if p == nil {
		return nil
	}
	if p.reply.GetFailed() == answerLost && !b.stored[p] { // no later request has had an effect
		r.router.passives.void(p)
	}
	return p.reply
}

// rememberPassives adds the passives of a request's key to the session of its router.
func (b *batch) rememberPassives(r *request) {
	from, ps := r.router, &r.router.passives
	for p := ps.byNumber[ps.last[r.key]]; p != nil && !b.stored[p]; p = ps.byNumber[p.previous] {
		switch {
		case p.reply == nil || p.number <= from.answered:
		case b.base.session(from.node).GetIncarnation() != from.incarnation || b.base.answer(from.node, p.number) == nil:
			if b.stored == nil {
				b.stored = map[*passive]bool{}
			}
			b.stored[p] = true
			b.size += p.reply.SizeVT()
			b.remember(from, p.reply)
		case !p.unqueued:
			return // those before it were stored with it
		}
	}
}

// remember adds an answer to the session of its router.
func (b *batch) remember(r *router, reply *Reply) {
	for _, a := range b.entry.Answered {
		if a.GetNodeId() == r.node {
			a.Replies = append(a.Replies, reply)
			return
		}
	}
	b.entry.Answered = append(b.entry.Answered, &Answered{NodeId: r.node, Incarnation: r.incarnation, UpTo: r.answered, Replies: []*Reply{reply}})
}

func (s *server) closeSessions() {
	if !s.isOpen() || len(s.closed) > 0 {
		return
	}
	oldest := s.now().elapsedMs - sessionLifetime.Milliseconds()
	for node, session := range s.head.sessions.All() {
		if session.GetTimeMs() < oldest && len(s.closed) < sessionsClosed && len(s.routers[uint64(node)].openRequests()) == 0 {
			s.closed = append(s.closed, uint64(node))
		}
	}
}
