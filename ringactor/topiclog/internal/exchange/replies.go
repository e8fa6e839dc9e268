package exchange

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// reply is an answer that waits for a link, or whose pieces are being sent.
type reply struct {
	link    *link
	message *message
}

func (l *link) enqueue(ctx actor.Context, r *Reply) {
	m := &message{Lane: calls, Topic: r.Key.TopicID, Partition: r.Key.Partition, Size: max(r.Answer.SizeVT(), 1), IsOld: !r.Fresh}
	if l.scheduler.Queued(calls)+m.Size > maxQueued {
		for _, c := range r.To {
			ctx.Send(c.PID, &partition.Failed{Code: partition.CodeBusy, Message: "too many pages are on their way to this node"})
		}
		return
	}
	m.Content = parcel{reply: &logpb.Reply{Answer: r.Answer}, readers: len(r.To), memory: r.Memory}
	for _, c := range r.To {
		m.Content.reply.Tickets = append(m.Content.reply.Tickets, c.Ticket)
		m.Deadline = max(m.Deadline, c.Deadline)
		l.exchange.replies[c.Ticket] = reply{l, m}
	}
	l.scheduler.Add(m)
}

// cancel drops an answer whose last caller has left, even if its first pieces have been sent.
func (e *exchange) cancel(ctx actor.Context, ticket uint64) {
	r, ok := e.replies[ticket]
	if !ok {
		return
	}
	delete(e.replies, ticket)
	r.message.Content.readers--
	if r.message.Content.readers == 0 {
		r.link.drop(ctx, r.message)
	}
}
