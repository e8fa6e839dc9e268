package exchange

import (
	"container/list"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/pacing/priority"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// share is what one replica has open on one link.
type share struct {
	port   *Port
	link   *link
	closed bool
	// told is the small note that waits in link.telling.
	told *logpb.Note
	// granted is what the replica may still send, and held what it has received and not stored.
	granted, held [lanes]int
	// loss is the number of the last loss that the replica was told of.
	loss uint64

	// While the replica wants a grant, it stands in a line.
	line *line
	priority.Slot
	turn *list.Element
	gap  uint64
}

func (l *link) shareOf(p *Port) *share {
	for _, s := range p.shares {
		if s.link == l {
			return s
		}
	}
	s := &share{port: p, link: l}
	p.shares = append(p.shares, s)
	return s
}

func (s *share) tell(note *logpb.Note) {
	if s.told == nil {
		s.link.telling = append(s.link.telling, s)
	}
	s.told = note
}

func (s *share) send(ctx actor.Context, m *Send) {
	l := s.link
	s.giveBack(m.Lane, m.Granted)
	if m.Note == nil {
		return
	}
	p := parcel{origin: origin{share: s, delivery: m.Note}, note: m.Note.note}
	m.Note.note = nil // the leader keeps the delivery for longer
	if m.Granted > 0 {
		p.granted = m.Note.Size
		l.out[m.Lane].granted += p.granted
	}
	l.scheduler.Add(&message{Content: p, Lane: m.Lane, Topic: m.Key.TopicID, Partition: m.Key.Partition, Size: m.Note.Size})
	if l.scheduler.Queued(m.Lane) > maxQueued {
		l.lose(ctx, m.Lane, 0)
	}
}

func (s *share) withdraw(ctx actor.Context) {
	for _, m := range s.link.scheduler.Messages(Bulk) {
		if m.Content.share == s {
			m.Content.share = nil // the replica needn't hear of this loss
			s.link.drop(ctx, m)
		}
	}
}

// giveBack allows for a grant from before a restart of the exchange.
func (s *share) giveBack(lane Lane, bytes int) {
	bytes = min(bytes, s.granted[lane])
	s.granted[lane] -= bytes
	s.link.out[lane].granted -= bytes
}

func (s *share) want(m *Want) {
	s.leaveLine()
	out := &s.link.out[m.Lane]
	s.line, s.gap = &out.others, m.Gap
	if m.Urgent {
		s.line = &out.urgent
	}
	s.line.byGap.Push(s)
	s.turn = s.line.byAge.PushBack(s)
}

func (s *share) leaveLine() {
	if s.line != nil {
		s.line.byGap.Remove(s)
		s.line.byAge.Remove(s.turn)
		s.line, s.turn = nil, nil
	}
}

func (s *share) release(held [lanes]int) {
	for lane, bytes := range held {
		bytes = min(bytes, s.held[lane])
		if bytes > 0 {
			s.held[lane] -= bytes
			s.link.in[lane].held -= bytes
			s.link.receiptAt = 0
		}
	}
}

// close also withdraws a report that hasn't left, because the replica's next actor may have a shorter log.
func (s *share) close() {
	s.closed = true
	s.leaveLine()
	s.release(s.held)
	for lane := range lanes {
		s.giveBack(lane, s.granted[lane])
	}
}

// Before puts the shorter gap first.
func (s *share) Before(other *share) bool { return s.gap < other.gap }

// line has the replicas that want a grant. They take turns with the shortest gap and the longest wait. So a short gap
// doesn't wait for long ones, and no follower stands still, which the controller would take for a fault.
type line struct {
	byGap  priority.Queue[*share]
	byAge  list.List
	oldest bool
}

// next returns nil if the line is empty.
func (l *line) next() (s *share) {
	if l.byGap.Len() == 0 {
		return nil
	}
	s = l.byGap.First()
	if l.oldest {
		s, _ = l.byAge.Front().Value.(*share)
	}
	l.oldest = !l.oldest
	s.leaveLine()
	return s
}
