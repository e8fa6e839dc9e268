package delivery

import (
	"context"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	pb "github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/deliverypb"
)

const (
	// maxSteps is how many partitions one poll takes from, and how many it asks at the same time.
	maxSteps = 32
	// offerSlack is how many more records a step offers than it wants, because other nodes may have taken some.
	offerSlack = 1024
	// demandPatience is how long one read on demand may take before another partition is read too.
	demandPatience = 50 * time.Millisecond
)

// Outcome says what has become of some records.
type Outcome pb.Outcome

// The outcomes that workers report.
const (
	Accept = Outcome(pb.Outcome_OUTCOME_ACCEPT)
	// Release ends an attempt as failed. The next follows after a backoff.
	Release = Outcome(pb.Outcome_OUTCOME_RELEASE)
	// Reject makes a record dead at once.
	Reject = Outcome(pb.Outcome_OUTCOME_REJECT)
	// Renew begins the lock again.
	Renew = Outcome(pb.Outcome_OUTCOME_RENEW)
	// Return gives a record back without counting its attempt.
	Return = Outcome(pb.Outcome_OUTCOME_RETURN)
	// Abandon ends an attempt whose worker has vanished. The next can follow at once.
	Abandon = Outcome(pb.Outcome_OUTCOME_ABANDON)
)

// Ack reports the outcome of the records from one offset up to another.
type Ack struct {
	From, To uint64
	Outcome  Outcome
	// Holder is that of the [Result] with the records. It may be 0 unless the dispatcher is IsOneByOne.
	Holder uint64
	// Error is stored if the records die.
	Error string
}

// Acks is the acknowledgements for one partition. Unless the dispatcher is IsOneByOne, all take effect or none.
type Acks struct {
	Key  topic.Key
	Acks []Ack
}

// Request is one poll.
type Request struct {
	// Acks names each partition at most once.
	Acks []Acks
	// Records and Bytes limit what it takes, but there is room for one record of any size.
	Records, Bytes int
	// AllowsSuspect lets it take a record that is in its last attempts. Such a record comes without any other.
	AllowsSuspect bool
}

// Record is a record that a member now holds.
type Record struct {
	*topiclog.Event
	// Attempt counts from 1.
	Attempt int
}

// Result is what a poll has done in one partition.
type Result struct {
	Key topic.Key
	// Err means that it is unknown whether the acknowledgements have taken effect.
	Err error
	// Refused has the indexes of the acknowledgements whose records the member no longer holds.
	Refused []uint32
	// IsAhead means that one of those names an offset that the queue hasn't handed out yet.
	IsAhead bool
	// Records are in the order of their offsets, and must not be changed.
	Records   []Record
	Holder    uint64
	IsSuspect bool
}

// step is the part of a poll that goes to one key.
type step struct {
	Result
	message *pb.Step
	answer  *pb.Answer
	// slot is nil unless the step takes or evicts. claimed and hasClaimedDue are its claims there.
	slot          *slot
	claimed       int
	hasClaimedDue bool
	// buffered is the slot's buffer at the time of the offer, and bytes the room for the step's records.
	buffered []topiclog.Event
	bytes    int
}

// poll is the state of one call of [Member.Poll].
type poll struct {
	*Member
	steps    []*step
	holder   uint64
	askedAt  uint64
	wantsAll bool
}

// Poll acknowledges records and takes others, with one turn for each partition concerned. It never waits for new records,
// and sends no request if it has nothing to do. The results begin with those for r.Acks, in their order.
func (m *Member) Poll(ctx context.Context, r Request) []Result {
	q := m.queue
	q.mu.Lock()
	p := m.plan(r)
	q.mu.Unlock()
	if len(p.steps) == 0 {
		return nil
	}
	results := make([]Result, len(p.steps))
	for i, st := range p.steps { // this stays if the actor system stops first
		results[i] = Result{Key: st.Key, Err: ringactor.ErrUnknownOutcome}
	}
	// Each step has to run, even if only to give up its claims.
	live.Each(context.WithoutCancel(ctx), q.system, len(p.steps), maxSteps, func(i int) {
		st := p.steps[i]
		st.answer, st.Err = q.ask(ctx, st.Key, st.message)
		p.conclude(st)
		if st.Err == nil {
			p.collect(ctx, st)
		}
		results[i] = st.Result
	})
	return results
}

func (m *Member) plan(r Request) *poll {
	q := m.queue
	m.unlist()
	p := &poll{Member: m, holder: m.holder, askedAt: q.answers, wantsAll: q.rules.WantsAll}
	if q.config.IsOneByOne { // a late copy of an acknowledgement must not fit the record's next attempt
		p.holder = q.newHolder()
	}
	for _, acks := range r.Acks {
		st := p.addStep(acks.Key)
		for _, a := range acks.Acks {
			ack := &pb.Ack{From: a.From, To: a.To, Outcome: pb.Outcome(a.Outcome), Holder: a.Holder}
			if a.Holder == 0 {
				ack.Holder = m.holder
			}
			if a.Error != "" {
				ack.Error = shorten(a.Error)
			}
			st.message.Acks = append(st.message.Acks, ack)
		}
	}
	if r.Records > 0 && !m.hasLeft && len(q.active) > 0 {
		p.planTaking(r)
		q.passOn()
	}
	return p
}

func (p *poll) addStep(key topic.Key) *step {
	q := p.queue
	st := &step{Result: Result{Key: key, Holder: p.holder}}
	st.message = &pb.Step{
		TopicId: key.TopicID, Rules: q.stepRules, IsAtomic: !q.config.IsOneByOne, Holder: p.holder, Member: p.id,
	}
	p.steps = append(p.steps, st)
	return st
}

// stepFor returns the step for a slot. The member's first step there evicts its earlier sessions.
func (p *poll) stepFor(s *slot) *step {
	i := slices.IndexFunc(p.steps, func(st *step) bool { return st.Key == s.key })
	if i < 0 {
		i = len(p.steps)
		p.addStep(s.key)
	}
	st := p.steps[i]
	st.slot = s
	st.message.Evicts = st.message.Evicts || p.id != 0 && !p.slots[s]
	p.slots[s] = true
	return st
}

// planTaking goes through the active slots in turn, until it expects as many records as the poll wants. It starts at
// most one read for a slot without buffered records, so a backlog in many partitions isn't read before it is needed.
func (p *poll) planTaking(r Request) {
	q := p.queue
	now := q.env.Boot()
	left, first, unread := r, q.turn, -1
	var takers []*step
	for i := 0; i < len(q.active) && left.Records > 0 && left.Bytes > 0 && len(takers) < maxSteps; i++ {
		index := (first + i) % len(q.active)
		s := q.active[index]
		if _, has := p.slots[s]; !has || !s.isUsable(now) {
			continue
		}
		left.AllowsSuspect = r.AllowsSuspect && len(takers) == 0
		switch {
		case s.hasFresh() || s.isDue(now, left.AllowsSuspect):
			takers = append(takers, p.claim(s, &left, len(takers) == 0, now))
			q.turn = index + 1
			if s.needsRead(2 * r.Records) {
				q.startRead(s, s.buffer.pageBytesFor(r.Records), true)
			}
		case p.mustEvict(s):
			p.stepFor(s)
		case s.needsRead(1) && unread < 0:
			unread = index
		}
	}
	for _, st := range takers {
		st.bytes += max(left.Bytes, 0) / len(takers)
	}
	if unread >= 0 {
		s := q.active[unread]
		q.startRead(s, s.buffer.pageBytesFor(r.Records), true)
		q.demandUntil = now + demandPatience
		if len(takers) == 0 {
			q.turn = unread
		}
	}
}

// claim plans a step that takes from a slot, and subtracts from left what it expects.
func (p *poll) claim(s *slot, left *Request, isFirst bool, now time.Duration) *step {
	st := p.stepFor(s)
	backlog := s.end - min(s.end, s.status.Next.GetOffset())
	st.hasClaimedDue = s.isDue(now, left.AllowsSuspect)
	if st.hasClaimedDue {
		backlog += s.status.Open
	}
	wanted := min(left.Records, fairShare(backlog, s.members))
	for limit := min(wanted, s.freshCount()); st.claimed < limit; st.claimed++ {
		size := Size(&s.buffer.events[s.claimed+st.claimed])
		if st.bytes+size > left.Bytes && (st.claimed > 0 || !isFirst) {
			break
		}
		st.bytes += size
	}
	take := st.claimed
	if st.hasClaimedDue {
		take = min(wanted, take+int(s.status.Open))
		st.bytes = max(st.bytes, left.Bytes) // nothing is known about the sizes of those records
		st.message.AllowsSuspect = left.AllowsSuspect && s.suspectDueAt <= now
		s.isDueClaimed = true
	}
	if s.freshCount() == 0 && s.hasFresh() { // the step only passes holes
		st.claimed = 1
		take = max(take, 1)
	}
	if !s.buffer.isEmpty() {
		st.buffered = s.buffer.events
		st.message.Offer = s.buffer.offer(s.claimed + take + offerSlack)
	}
	s.claimed += st.claimed
	st.message.Take = uint32(take)
	left.Records -= take
	left.Bytes -= st.bytes
	p.held[s.key] = true
	return st
}

// fairShare returns how many records of a backlog one of several members may take. The portions shrink as the backlog
// does, so all members finish at about the same time, however long a record takes (guided self-scheduling). Of 80
// records, twelve members take 4 each at first, and the last 23 one by one. A single member takes all.
func fairShare(backlog uint64, members int) int {
	const most = 1 << 20
	parts := uint64(max(2*members-1, 1))
	return int(min(max((backlog+parts-1)/parts, 1), most))
}

// conclude gives up a step's claims, and notes what its key has said.
func (p *poll) conclude(st *step) {
	q := p.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if s := st.slot; s != nil {
		s.claimed -= st.claimed
		s.isDueClaimed = s.isDueClaimed && !st.hasClaimedDue
		if _, has := p.slots[s]; has && st.Err != nil && st.message.Evicts {
			p.slots[s] = false
		}
	}
	status := st.answer.GetStatus()
	st.Refused, st.IsSuspect = st.answer.GetRefused(), st.answer.GetIsSuspect()
	st.IsAhead = status != nil && slices.ContainsFunc(st.message.Acks, func(a *pb.Ack) bool { return a.To > status.Next.GetOffset() })
	if st.Err == nil && status == nil { // the key is gone, and all locks with it
		for i := range st.message.Acks {
			st.Refused = append(st.Refused, uint32(i))
		}
	}
	if st.Err == nil && !slices.Contains(status.GetMembers(), p.id) {
		delete(p.held, st.Key)
	}
	s := q.slots[st.Key]
	switch {
	case s == nil:
		return
	case st.Err != nil:
		s.isStale = true
		q.pause(s, st.Err)
	default:
		q.setStatus(s, status, p.askedAt)
	}
	q.advance(s)
}
