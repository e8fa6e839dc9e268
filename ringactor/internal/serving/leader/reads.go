package leader

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// reads holds the batches that have changed nothing, until they can be answered. They need no entry, but their answers
// wait for two things: the entries in flight that they read, and a confirmation, begun after their evaluation, that no
// other leader has committed anything in between.
type reads struct {
	next      []*read // wait for the next confirmation
	asked     []*read // wait for the confirmation that is under way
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

func (p *pipeline) addRead(b *batch) {
	r := &read{batch: b}
	if n := len(p.inFlight); n > 0 {
		r.after = p.inFlight[n-1]
	}
	p.reads.next = append(p.reads.next, r)
}

// confirmReads asks the group for a read index. If another leader was elected, the group has announced it to this actor before it answers.
func (p *pipeline) confirmReads(ctx actor.Context) {
	if p.reads.asking || len(p.reads.next) == 0 {
		return
	}
	p.reads.asking, p.reads.asked, p.reads.next = true, p.reads.next, nil
	resets := p.resets
	p.ask(ctx, p.group, &consensus.ReadIndex{}, proposeTimeout, func(res any, err error) {
		if resets != p.resets {
			return
		}
		if _, err := consensus.Reply[*consensus.ReadIndexed](res, err); err != nil {
			p.restart(ctx, err, retryDelay)
			return
		}
		ctx.Send(ctx.Self(), &readsConfirmed{resets})
	})
}

// readsConfirmed is sent by the server to itself when the read index has arrived. The answer to an ask overtakes the
// messages in the mailbox. This message doesn't, so the server first sees any announcement of another leader.
type readsConfirmed struct{ resets uint64 }

// IgnoreDeadLetterLogging keeps protoactor quiet about a server that has just stopped.
func (*readsConfirmed) IgnoreDeadLetterLogging() {}

func (p *pipeline) readsConfirmed(ctx actor.Context) {
	p.reads.confirmed = append(p.reads.confirmed, p.reads.asked...)
	p.reads.asking, p.reads.asked = false, nil
	p.answerReads(ctx)
}

// answerReads answers confirmed reads whose entries have been applied.
func (p *pipeline) answerReads(ctx actor.Context) {
	held := p.reads.confirmed[:0]
	for _, r := range p.reads.confirmed {
		if r.after != nil && !r.after.applied {
			held = append(held, r)
			continue
		}
		p.answer(ctx, r.batch)
	}
	clear(p.reads.confirmed[len(held):])
	p.reads.confirmed = held
}
