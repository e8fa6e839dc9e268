package delivery

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	pb "github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/deliverypb"
)

const (
	// Each backoff is backoffFactor times the one before. With the defaults, five attempts last for a minute.
	backoffFactor = 5
	// postponeMs is how long records wait after their log couldn't be read.
	postponeMs = 1000
	// attemptsAlone is how many of a record's last attempts it gets without its neighbours.
	attemptsAlone = 2
)

// partition is a queue's progress in one partition, during one turn of its key.
//
// Between two turns, the open spans are in ascending order, lie below Next, and overlap neither each other nor a dead
// record. So a record has at most one holder. No timer ends a lock: its holder may acknowledge until somebody else takes
// the record, which is possible from the deadline on.
//
// Say that Next is 10, and ann and bob take three records each:
//
//	step                      open afterwards                        Next
//	ann takes 3               10-12 ann                              13
//	bob takes 3               10-12 ann, 13-15 bob                   16
//	bob accepts 13 to 15      10-12 ann                              16
//	ann releases 11           10 ann, 11 in a backoff, 12 ann        16
//	bob takes 2, much later   10-11 bob (attempt 2), 12 ann          16
//
// Ann can still accept 12, but no longer 10.
type partition struct {
	*pb.Progress
	turn  *ringactor.Turn
	now   int64
	rules *pb.Rules // nil unless the turn is a step

	isChanged bool
	// isNews means that other nodes must be told of the change, because their workers would sleep through it.
	isNews bool
}

func (p *partition) handle(message proto.Message) (*pb.Answer, error) {
	// A node may still have a deleted topic with the same name.
	isCurrent := func(topicID string) bool { return topicID == p.TopicId && topicID != "" }
	switch m := message.(type) {
	case *pb.Step:
		if isCurrent(m.TopicId) {
			return p.step(m), nil
		}
	case *pb.Move:
		if !m.OnlyBegins || !isCurrent(m.TopicId) {
			return &pb.Answer{Number: p.move(m)}, nil
		}
	case *pb.Break:
		if isCurrent(m.TopicId) && isSamePosition(m.At, p.Next) {
			p.crossBreak(m)
		}
	case *pb.ListDead:
		return &pb.Answer{Dead: p.listDead(m)}, nil
	case *pb.Decide:
		if isCurrent(m.TopicId) {
			return &pb.Answer{Number: p.decide(m)}, nil
		}
	case *pb.BeginCopy:
		return &pb.Answer{}, p.beginCopy(m)
	case *pb.EndCopy:
		p.endCopy(m)
	case *pb.Remove:
		p.turn.Delete()
		p.isNews = true
	default:
		return nil, ringactor.Unhandled(message)
	}
	return &pb.Answer{}, nil
}

// step writes nothing unless a record is acknowledged or taken.
func (p *partition) step(m *pb.Step) *pb.Answer {
	p.rules = m.Rules
	wasFull := p.room() == 0
	answer := &pb.Answer{Refused: p.acknowledge(m.Acks, m.IsAtomic)}
	if m.Evicts {
		p.evict(m.Member, m.Holder)
	}
	p.tidy()
	left := p.takeOpen(m, answer)
	p.takeNew(m, min(left, p.room()), answer)
	p.tidy()
	p.isNews = p.isNews || wasFull && p.room() > 0
	answer.Status = p.status()
	return answer
}

func sizeOf(s *pb.Span) uint64 { return s.To - s.From }

func countOpen(p *pb.Progress) (count uint64) {
	for _, s := range p.GetOpen() {
		count += sizeOf(s)
	}
	return count
}

// firstUnfinished returns Next if no record is open.
func firstUnfinished(p *pb.Progress) uint64 {
	if len(p.GetOpen()) > 0 {
		return p.Open[0].From
	}
	return p.GetNext().GetOffset()
}

// room counts the open records and not their distance, so one slow job holds up nothing.
func (p *partition) room() uint64 {
	if p.Stopped != "" || p.Dead >= MaxDead {
		return 0
	}
	limit := uint64(p.rules.GetMaxOpen())
	return limit - min(countOpen(p.Progress), limit)
}

// cut splits the span that reaches across an offset. It returns the index of the first span from that offset on.
func (p *partition) cut(offset uint64) int {
	i, _ := slices.BinarySearchFunc(p.Open, offset, func(s *pb.Span, at uint64) int { return cmp.Compare(s.From, at) })
	if i > 0 && p.Open[i-1].To > offset {
		rest := copySpan(p.Open[i-1])
		p.Open[i-1].To, rest.From = offset, offset
		p.Open = slices.Insert(p.Open, i, rest)
	}
	return i
}

func copySpan(s *pb.Span) *pb.Span {
	return &pb.Span{
		From: s.From, To: s.To, Attempts: s.Attempts, Holder: s.Holder, Member: s.Member,
		UntilMs: s.UntilMs, IsAbandoned: s.IsAbandoned,
	}
}

// tidy removes the spans that were finished, and joins neighbours that differ only in their offsets.
func (p *partition) tidy() {
	kept := p.Open[:0]
	for _, s := range p.Open {
		switch last := len(kept) - 1; {
		case sizeOf(s) == 0:
		case last >= 0 && isContinuedBy(kept[last], s):
			kept[last].To = s.To
		default:
			kept = append(kept, s)
		}
	}
	p.Open = kept
}

func isContinuedBy(a, b *pb.Span) bool {
	return a.To == b.From && a.Attempts == b.Attempts && a.Holder == b.Holder && a.Member == b.Member &&
		a.UntilMs == b.UntilMs && a.IsAbandoned == b.IsAbandoned
}

// heldFor returns the spans of an acknowledgement that its sender holds, and whether they are all of its records.
func (p *partition) heldFor(a *pb.Ack) (held []*pb.Span, isWhole bool) {
	first := p.cut(a.From)
	end := p.cut(max(a.From, a.To))
	var count uint64
	for _, s := range p.Open[first:end] {
		if s.Holder == a.Holder && s.Holder != 0 && sizeOf(s) > 0 {
			held = append(held, s)
			count += sizeOf(s)
		}
	}
	return held, count == a.To-a.From
}

func (p *partition) acknowledge(acks []*pb.Ack, isAtomic bool) (refused []uint32) {
	for i, a := range acks {
		if _, isWhole := p.heldFor(a); !isWhole {
			refused = append(refused, uint32(i))
		}
	}
	if isAtomic && len(refused) > 0 {
		return refused
	}
	for _, a := range acks {
		held, _ := p.heldFor(a)
		for _, s := range held {
			p.settle(s, a.Outcome, a.Error)
		}
	}
	return refused
}

// evict ends the locks of a member's earlier sessions. A client opens a new session when its node has died, and never
// acknowledges the records of the old one.
func (p *partition) evict(member, present uint64) {
	for _, s := range p.Open {
		if s.Member == member && s.Holder != 0 && s.Holder != present && sizeOf(s) > 0 {
			p.settle(s, pb.Outcome_OUTCOME_ABANDON, "")
		}
	}
}

// settle applies an outcome to a span that has a holder. A span that is finished becomes empty.
func (p *partition) settle(s *pb.Span, outcome pb.Outcome, failure string) {
	p.isChanged = true
	switch outcome {
	case pb.Outcome_OUTCOME_RENEW:
		s.UntilMs = p.now + p.rules.GetLockMs()
	case pb.Outcome_OUTCOME_ACCEPT, pb.Outcome_OUTCOME_HOLE:
		s.To = s.From
	case pb.Outcome_OUTCOME_LOST:
		p.Lost += sizeOf(s)
		s.To = s.From
	case pb.Outcome_OUTCOME_REJECT:
		p.bury(s, reasonRejected, failure)
	case pb.Outcome_OUTCOME_UNREADABLE:
		p.bury(s, reasonUnreadable, failure)
	case pb.Outcome_OUTCOME_RETURN:
		s.Attempts--
		p.unlock(s, 0)
	case pb.Outcome_OUTCOME_POSTPONE:
		s.Attempts--
		p.unlock(s, p.now+postponeMs)
	case pb.Outcome_OUTCOME_RELEASE:
		s.IsAbandoned = false
		p.fail(s, p.now+p.backoffAfter(s.Attempts), failure)
	default: // an outcome of a later version must not finish a record either
		s.IsAbandoned = true
		p.fail(s, 0, failure)
	}
}

func (p *partition) fail(s *pb.Span, untilMs int64, failure string) {
	if s.Attempts >= p.rules.GetAttempts() {
		p.bury(s, reasonAttempts, failure)
	} else {
		p.unlock(s, untilMs)
	}
}

func (p *partition) unlock(s *pb.Span, untilMs int64) {
	s.Holder = 0
	s.Member = 0
	s.UntilMs = untilMs
	p.isNews = true
}

func (p *partition) backoffAfter(attempts uint32) int64 {
	backoff, longest := p.rules.GetBackoffMs(), MaxBackoff.Milliseconds()
	for i := uint32(1); i < attempts && backoff < longest; i++ {
		backoff *= backoffFactor
	}
	return min(backoff, longest)
}

// isSuspect reports whether a span's records must be delivered one by one. A poison record fails all records that are
// handled with it, and they would otherwise use up their attempts together. Where each record has a call of its own,
// that happens only if the poison ends the process.
func (p *partition) isSuspect(s *pb.Span) bool {
	isLate := s.Attempts > 0 && s.Attempts+attemptsAlone >= p.rules.GetAttempts() && s.Attempts < p.rules.GetAttempts()
	return isLate && (!p.rules.GetIsOneByOne() || s.IsAbandoned || s.Holder != 0)
}

// takeOpen hands out the records whose lock or backoff has ended. It returns how many more the step wants.
func (p *partition) takeOpen(m *pb.Step, answer *pb.Answer) (left uint64) {
	if p.Stopped != "" {
		return 0
	}
	left = uint64(m.Take)
	for i := 0; i < len(p.Open) && left > 0; i++ {
		switch s := p.Open[i]; {
		case s.UntilMs > p.now:
		case s.Attempts >= p.rules.GetAttempts():
			p.bury(s, reasonAttempts, "")
		case !p.isSuspect(s):
			p.cut(s.From + min(left, sizeOf(s)))
			left -= sizeOf(s)
			p.lock(s, m, answer)
		case m.AllowsSuspect && len(answer.Taken) == 0:
			p.cut(s.From + 1)
			p.lock(s, m, answer)
			answer.IsSuspect = true
			return 0
		}
	}
	return left
}

func (p *partition) lock(s *pb.Span, m *pb.Step, answer *pb.Answer) {
	s.IsAbandoned = s.IsAbandoned || s.Holder != 0
	s.Attempts++
	s.Holder = m.Holder
	s.Member = m.Member
	s.UntilMs = p.now + p.rules.GetLockMs()
	answer.Taken = append(answer.Taken, copySpan(s))
	p.isChanged = true
}

// takeNew hands out the records of an offer from Next on, and passes the holes before and after them.
func (p *partition) takeNew(m *pb.Step, left uint64, answer *pb.Answer) {
	if left == 0 || !p.isContinuedIn(m.Offer) {
		return
	}
	for _, run := range m.Offer.Runs {
		from := max(run.From, p.Next.Offset)
		if from >= run.To {
			continue
		}
		if left == 0 {
			return
		}
		s := &pb.Span{From: from, To: min(run.To, from+left)}
		p.lock(s, m, answer)
		p.Open = append(p.Open, s)
		p.Next = &pb.Position{Offset: s.To, Epoch: run.Epoch}
		left -= sizeOf(s)
		if s.To < run.To {
			return
		}
	}
	if m.Offer.To.GetOffset() > p.Next.Offset {
		p.Next = m.Offer.To
		p.isChanged = true
	}
}

// isContinuedIn reports whether an offer comes from the history of the log that has led to Next. Other workers may have
// moved Next since the node has read the offer. As in Raft, two logs that agree on the epoch of a record agree up to it.
//
// Say that Next is 60 in epoch 2, when an accepted loss cuts the log at 50. A node that last saw Next at 40 reads on
// without an error, and offers the new records 50 to 99 of epoch 3. Taking those from 60 on would skip ten of them.
func (p *partition) isContinuedIn(o *pb.Offer) bool {
	return o != nil && (isSamePosition(o.From, p.Next) || slices.ContainsFunc(o.Runs, func(r *pb.Run) bool {
		return r.Epoch == p.Next.Epoch && r.From < p.Next.Offset && p.Next.Offset <= r.To
	}))
}

func (p *partition) status() *pb.Status {
	status := &pb.Status{Next: p.Next, Open: countOpen(p.Progress), Dead: p.Dead, Room: p.room()}
	status.IsStopped = p.Stopped != ""
	for _, s := range p.Open {
		if s.Member != 0 {
			status.Members = append(status.Members, s.Member)
		}
		due := &status.DueInMs
		if p.isSuspect(s) {
			due = &status.SuspectDueInMs
		}
		if in := max(s.UntilMs-p.now, 0); !status.IsStopped && (*due == nil || in < **due) {
			*due = &in
		}
	}
	slices.Sort(status.Members)
	status.Members = slices.Compact(status.Members)
	return status
}

// move returns the first unfinished offset before it. The dead records before the new place stay listed.
func (p *partition) move(m *pb.Move) (before uint64) {
	if m.TopicId == p.TopicId {
		before = firstUnfinished(p.Progress)
		for offset := range deadItems.From(p.turn, m.To.GetOffset()) {
			deadItems.Delete(p.turn, offset)
		}
	} else {
		deadItems.Clear(p.turn)
		p.Lost = 0
	}
	p.TopicId = m.TopicId
	p.Next = cmp.Or(m.To, &pb.Position{})
	p.Open = nil
	p.Stopped = ""
	p.countDead()
	p.isChanged = true
	p.isNews = !m.OnlyBegins
	return before
}

// crossBreak moves past records that are gone, or stops the partition if its log has gone back in time. New records then
// have the offsets of some that the queue has finished, and only an operator can know what to repeat.
func (p *partition) crossBreak(m *pb.Break) {
	at, resumes := p.Next.Offset, m.Resumes.GetOffset()
	switch {
	case resumes <= at:
		p.Stopped = whyStopped(p.Progress, resumes)
	case m.Outcome == pb.Outcome_OUTCOME_UNREADABLE:
		p.bury(&pb.Span{From: at, To: at + 1}, reasonUnreadable, "")
		p.Next = m.Resumes
	default:
		p.Lost += resumes - at
		p.Next = m.Resumes
	}
	p.isChanged = true
	p.isNews = true
}

// loseOpen counts the open records below the start of the log as lost. It spares those whose lock lasts, because their
// workers have the content and may still accept them.
func (p *partition) loseOpen(start uint64) {
	end := p.cut(start)
	for _, s := range p.Open[:end] {
		if s.Holder == 0 || s.UntilMs <= p.now {
			p.settle(s, pb.Outcome_OUTCOME_LOST, "")
			p.isNews = true
		}
	}
	p.tidy()
}

func whyStopped(p *pb.Progress, cut uint64) string {
	return fmt.Sprintf("a restore or an accepted loss has cut its log at offset %d, and a reset to offset %d skips nothing",
		cut, min(cut, firstUnfinished(p)))
}
