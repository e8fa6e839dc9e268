package exchange

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// reply is an answer that waits for the lane of pages, or whose pieces are being sent.
type reply struct {
	*logpb.Reply // nil once it has ended
	link         *link
	size         int
	// callers counts those that still wait, and deadline is when the last of them will stop.
	callers  int
	deadline time.Duration
}

// replyQueue orders the answers for one node. Fresh and old pages take turns. An answer that would arrive too late
// goes last: otherwise a busy link would always be sending the page of the reader that is about to give up.
type replyQueue struct {
	fresh, old, late []*reply
	sending          []*reply
	bytes            int
	freshIsNext      bool
}

func (l *link) enqueue(ctx actor.Context, m *Reply) {
	q, r := &l.replies, &reply{Reply: &logpb.Reply{Answer: m.Answer}, link: l, size: m.Answer.SizeVT(), callers: len(m.To)}
	if q.bytes+r.size > maxQueued {
		for _, c := range m.To {
			ctx.Send(c.PID, &partition.Failed{Code: partition.CodeBusy, Message: "too many pages are on their way to this node"})
		}
		return
	}
	for _, c := range m.To {
		r.Tickets, r.deadline, l.exchange.replies[c.Ticket] = append(r.Tickets, c.Ticket), max(r.deadline, c.Deadline), r
	}
	if q.bytes += r.size; m.Fresh {
		q.fresh = append(q.fresh, r)
	} else {
		q.old = append(q.old, r)
	}
}

func (r *reply) isOpen() bool { return r.Reply != nil }

func (r *reply) end() {
	if r.isOpen() {
		for _, ticket := range r.Tickets {
			delete(r.link.exchange.replies, ticket)
		}
		r.link.replies.bytes -= r.size
		r.Reply = nil
	}
}

// cancel drops an answer whose last caller has left, even if its first pieces have been sent.
func (e *exchange) cancel(ticket uint64) {
	r := e.replies[ticket]
	if r == nil {
		return
	}
	delete(e.replies, ticket)
	if r.callers--; r.callers == 0 {
		r.end()
	}
	if !slices.ContainsFunc(r.link.replies.sending, (*reply).isOpen) {
		r.link.out[pages].unsent = nil
	}
}

// takeReplies ends the answers that have been sent, and returns the next ones until they have a size.
func (l *link) takeReplies(now time.Duration, size int) (taken []*logpb.Reply) {
	q := &l.replies
	for _, r := range q.sending {
		r.end()
	}
	for len(q.late) > 0 && (!q.late[0].isOpen() || now >= q.late[0].deadline) {
		pop(&q.late).end()
	}
	for q.sending = nil; size > 0; {
		r, wasLate := q.next()
		switch {
		case r == nil:
			return taken
		case !r.isOpen() || now >= r.deadline:
			r.end()
		case !wasLate && now+l.out[pages].pace.takes(r.size) > r.deadline:
			q.late = append(q.late, r)
		default:
			taken, q.sending, size = append(taken, r.Reply), append(q.sending, r), size-r.size
		}
	}
	return taken
}

// next returns nil if the queue is empty.
func (q *replyQueue) next() (_ *reply, isLate bool) {
	switch {
	case len(q.fresh) > 0 && (q.freshIsNext || len(q.old) == 0):
		q.freshIsNext = false
		return pop(&q.fresh), false
	case len(q.old) > 0:
		q.freshIsNext = true
		return pop(&q.old), false
	case len(q.late) > 0: // the youngest has the best chance
		last := q.late[len(q.late)-1]
		q.late = slices.Delete(q.late, len(q.late)-1, len(q.late))
		return last, true
	}
	return nil, false
}

func pop(list *[]*reply) *reply {
	first := (*list)[0]
	(*list)[0], *list = nil, (*list)[1:]
	return first
}
