package leader

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// maxConfirmations limits the concurrent read index requests if the replicas span regions, and matches the group's own
// limit. With closer replicas there is one request at a time.
const maxConfirmations = 8

// reads holds the batches that have changed nothing, until they can be answered. They need no entry, but their answers
// wait for two things: the entries in flight that they read, and a confirmation, begun after their evaluation, that no
// other leader has committed anything in between.
type reads struct {
	next      []*read // reads for which no read index was requested yet
	asked     []*read // reads that wait for their read index
	confirmed []*read

	asking   int           // read index requests under way
	askedAt  time.Duration // when the last read index was requested
	distance distance      // the latency of a read index, which needs no disk
}

func (q *reads) mayAsk(now time.Duration) bool {
	return q.asking == 0 || q.asking < maxConfirmations && q.distance.spansRegions() && now-q.askedAt >= q.distance.least/maxConfirmations
}

type read struct {
	*batch
	after       *batch // the last entry in flight that it read, nil if there is none
	evaluatedAt time.Duration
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
	r := &read{batch: b, evaluatedAt: p.env.Boot()}
	if n := len(p.inFlight); n > 0 {
		r.after = p.inFlight[n-1]
	}
	p.reads.next = append(p.reads.next, r)
}

// confirmReads asks the group for a read index. If another leader was elected, the group has announced it to this actor before it answers.
func (p *pipeline) confirmReads(ctx actor.Context) {
	q := &p.reads
	if len(q.next) == 0 {
		return
	}
	now, resets := p.env.Boot(), p.resets
	if !q.mayAsk(now) {
		return
	}
	confirmed := &readsConfirmed{resets: resets, last: q.next[len(q.next)-1], since: now, worked: p.workedAll}
	q.asking, q.askedAt, q.asked, q.next = q.asking+1, now, append(q.asked, q.next...), nil
	p.ask(ctx, p.group, &consensus.ReadIndex{}, proposeTimeout, func(res any, err error) {
		if resets != p.resets {
			return
		}
		if _, err := consensus.Reply[*consensus.ReadIndexed](res, err); err != nil {
			p.restart(ctx, err, retryDelay)
			return
		}
		ctx.Send(ctx.Self(), confirmed)
	})
}

// readsConfirmed is sent by the server to itself when the read index has arrived. The answer to an ask overtakes the
// messages in the mailbox. This message doesn't, so the server first sees any announcement of another leader.
type readsConfirmed struct {
	resets        uint64
	last          *read         // this read and all earlier ones are confirmed
	since, worked time.Duration // Env.Boot and pipeline.workedAll at the time of the request
}

// IgnoreDeadLetterLogging keeps protoactor quiet about a server that has just stopped.
func (*readsConfirmed) IgnoreDeadLetterLogging() {}

func (p *pipeline) readsConfirmed(ctx actor.Context, m *readsConfirmed) {
	q, now := &p.reads, p.env.Boot()
	q.distance.note(now, now-m.since, p.workedAll-m.worked)
	n := slices.Index(q.asked, m.last) + 1
	q.confirmed = append(q.confirmed, q.asked[:n]...)
	q.asking, q.asked = q.asking-1, slices.Delete(q.asked, 0, n)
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
		if r.refusals < len(r.requests) { // refusals alone say nothing about how long a write would have taken
			p.pressure.answered(p.env.Boot() - r.evaluatedAt)
		}
		p.answer(ctx, r.batch)
	}
	clear(p.reads.confirmed[len(held):])
	p.reads.confirmed = held
}
