package durable

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/lowered"
)

// repliesBytes bounds the answers in one message, unless a single one is larger.
const repliesBytes = 512 << 10

// answer sends the answers of a batch to the routers.
func (s *server) answer(ctx actor.Context, b *batch) {
	byRouter := map[*router][]*Reply{}
	var order []*router
	var answered uint64
	for i, r := range b.requests {
		reply := b.replies[i]
		if r.stack != "" && reply.GetFailed().GetCode() == partition.CodePanicked {
			s.notePanic(r, reply.GetFailed())
		}
		if r.job != nil {
			r.job.done()
			continue
		}
		if r.router == nil {
			s.reminded(r, reply)
			continue
		}
		delete(r.router.open, r.number)
		s.open, s.bytes = s.open-1, s.bytes-r.size
		if reply == nil {
			continue
		}
		r.router.passives.markSent(r.number)
		if renames := s.around.settings.Renames; len(renames) > 0 && reply.GetMessage() != nil {
			reply = &Reply{Number: reply.GetNumber(), Message: renames.AnswerTo(r.message, reply.GetMessage())}
		}
		if !r.ofRuntime {
			answered++
			s.countRequest(r, reply)
		}
		if byRouter[r.router] == nil {
			order = append(order, r.router)
		}
		byRouter[r.router] = append(byRouter[r.router], reply)
	}
	s.metrics.requests.Add(answered)
	for _, r := range order {
		s.sendReplies(ctx, r, byRouter[r])
	}
	s.reportEffects(ctx, b)
}

// sendReplies sends answers to a router, in messages that fit a frame of the remote.
func (s *server) sendReplies(ctx actor.Context, to *router, replies []*Reply) {
	for len(replies) > 0 {
		n := 1
		for size := replies[0].SizeVT(); n < len(replies); n++ {
			if size += replies[n].SizeVT(); size > s.around.low.Int(lowered.RepliesBytes, repliesBytes) {
				break
			}
		}
		actors.Send(actors.Default, ctx, to.pid, &Replies{Group: s.name, Incarnation: to.incarnation, Stream: to.stream, Replies: replies[:n:n]})
		replies = replies[n:]
	}
}

func (s *server) redirect(ctx actor.Context, to *actor.PID, stream uint64) {
	if to != nil {
		s.metrics.redirects.Add(1)
		actors.Send(actors.Default, ctx, to, &Redirect{Group: s.name, Stream: stream, Term: s.term, Leader: s.leader, WallMs: s.env.Now().UnixMilli()})
	}
}

func busy(waiting int) *partition.Failed {
	return &partition.Failed{Code: partition.CodeBusy, Message: fmt.Sprintf("%d requests wait for the partition, this one had no effect: try again later", waiting)}
}

// obstacle says why requests wait or are sent elsewhere, "" if they are handled.
func (s *server) obstacle() string {
	switch {
	case !s.serving:
		return "it has not begun its term"
	case !s.isOpen():
		return "it waits for the metadata to end its split"
	}
	return ""
}
