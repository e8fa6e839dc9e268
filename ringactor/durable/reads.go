package durable

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// reads are batches without an effect. They need no entry, but their answers wait for two things: the entries in flight that they read, and a confirmation, begun after their
// evaluation, that no other leader has committed anything in between.
type reads struct {
	next      []*read // wait for the next confirmation
	asked     []*read // wait for the one that is being asked for
	confirmed []*read
	asking    bool
}

type read struct {
	*batch
	after *batch // the last entry in flight that it read, nil if there is none
}

func (q *reads) requests() []*request {
	var out []*request
	for _, list := range [][]*read{q.next, q.asked, q.confirmed} {
		for _, r := range list {
			out = append(out, r.requests...)
		}
	}
	return out
}

func (s *server) addRead(b *batch) {
	r := &read{batch: b}
	if n := len(s.inFlight); n > 0 {
		r.after = s.inFlight[n-1]
	}
	s.reads.next = append(s.reads.next, r)
}

// confirmReads asks the group for a read index. If another leader was elected, the group has announced it to this actor before it answers.
func (s *server) confirmReads(ctx actor.Context) {
	if s.reads.asking || len(s.reads.next) == 0 {
		return
	}
	s.reads.asking, s.reads.asked, s.reads.next = true, s.reads.next, nil
	resets := s.resets
	s.ask(ctx, s.group, &consensus.ReadIndex{}, proposeTimeout, func(res any, err error) {
		if resets != s.resets {
			return
		}
		if _, err := consensus.Reply[*consensus.ReadIndexed](res, err); err != nil {
			s.restart(ctx, err, retryDelay)
			return
		}
		ctx.Send(ctx.Self(), &readsConfirmed{resets})
	})
}

// readsConfirmed is the server's message to itself. The answer to an ask overtakes the messages in
// the mailbox, and this one comes after the announcement of another leader.
type readsConfirmed struct{ resets uint64 }

// IgnoreDeadLetterLogging keeps protoactor quiet about a server that has just stopped.
func (*readsConfirmed) IgnoreDeadLetterLogging() {}

func (s *server) onReadsConfirmed(ctx actor.Context, m *readsConfirmed) {
	if m.resets != s.resets {
		return
	}
	s.reads.asking = false
	s.reads.confirmed = append(s.reads.confirmed, s.reads.asked...)
	s.reads.asked = nil
	s.answerReads(ctx)
	s.setAlarm(ctx) // reminders that were cancelled while they waited are among the reads
	s.confirmReads(ctx)
	// So are jobs whose item has ended, and the steps of a sweep that find nothing.
	if s.head.effects != nil || s.head.share.GetSweeps() {
		s.advance(ctx)
	}
}

// answerReads answers confirmed reads whose entries have been applied.
func (s *server) answerReads(ctx actor.Context) {
	held := s.reads.confirmed[:0]
	for _, r := range s.reads.confirmed {
		if r.after != nil && !r.after.applied {
			held = append(held, r)
			continue
		}
		s.answer(ctx, r.batch)
	}
	clear(s.reads.confirmed[len(held):])
	s.reads.confirmed = held
}
