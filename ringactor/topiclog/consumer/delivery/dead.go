package delivery

import (
	"cmp"
	"slices"

	pb "github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/deliverypb"
)

// bury lists the records of a span as dead, and empties the span.
func (p *partition) bury(s *pb.Span, reason, failure string) {
	dead := &pb.Dead{Attempts: s.Attempts, Reason: reason, Error: failure, AtMs: p.now}
	for offset := s.From; offset < s.To; offset++ {
		deadItems.Put(p.turn, offset, dead)
	}
	if p.Dead == 0 || s.From < p.FirstDead {
		p.FirstDead = s.From
	}
	p.Dead += sizeOf(s)
	s.To = s.From
	p.isChanged = true
	p.isNews = true // if this node stops, another one copies them
}

// countDead follows the removal of dead records.
func (p *partition) countDead() {
	p.Dead = uint64(deadItems.Len(p.turn))
	p.FirstDead = 0
	for offset := range deadItems.All(p.turn) {
		p.FirstDead = offset
		break
	}
	if p.Dead == 0 {
		p.CopyFailure = ""
	}
}

func (p *partition) listDead(m *pb.ListDead) (page []*pb.Dead) {
	for offset, dead := range deadItems.From(p.turn, m.From) {
		if len(page) >= int(m.Limit) {
			break
		}
		dead.Offset = offset
		page = append(page, dead)
	}
	return page
}

// decide returns how many dead records it has removed from the list. A retry may exceed the limit of open records, but
// no new ones are taken meanwhile, so the open and the dead ones together stay within the sum of their limits.
func (p *partition) decide(m *pb.Decide) (count uint64) {
	offsets := slices.Clone(m.Offsets)
	if len(offsets) == 0 {
		for offset := range deadItems.Before(p.turn, m.Below) {
			offsets = append(offsets, offset)
		}
		if m.Outcome == pb.Outcome_OUTCOME_LOST {
			p.loseOpen(m.Below)
		}
	}
	for _, offset := range offsets {
		if !deadItems.Delete(p.turn, offset) {
			continue
		}
		count++
		switch m.Outcome {
		case pb.Outcome_OUTCOME_ACCEPT:
		case pb.Outcome_OUTCOME_LOST:
			p.Lost++
		default:
			p.Open = append(p.Open, &pb.Span{From: offset, To: offset + 1})
		}
	}
	if m.ClearsLost && p.Lost > 0 {
		p.Lost = 0
		p.isChanged = true
	}
	if count > 0 {
		slices.SortFunc(p.Open, func(a, b *pb.Span) int { return cmp.Compare(a.From, b.From) })
		p.tidy()
		p.countDead()
		p.isChanged = true
		p.isNews = true
	}
	return count
}

// beginCopy only spares the dead letter topic some duplicates. A copy is safe at any time.
func (p *partition) beginCopy(m *pb.BeginCopy) error {
	if p.CopyUntilMs > p.now {
		return errCopying
	}
	if p.Dead > 0 {
		p.CopyUntilMs = p.now + m.TimeoutMs
		p.isChanged = true
	}
	return nil
}

func (p *partition) endCopy(m *pb.EndCopy) {
	if p.TopicId == "" {
		return
	}
	p.CopyUntilMs = 0
	p.CopyFailure = ""
	if p.Dead > 0 {
		p.CopyFailure = m.Failure
	}
	p.isChanged = true
}
