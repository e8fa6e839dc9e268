// Package schedule decides how logs share the link to another node. A [Scheduler] picks what is sent next, and keeps little
// in flight. A [QueueLimiter] keeps the scheduler's queues short, by letting appends wait where they can still be refused.
//
// The package is pure: it has no clock, and sends nothing. The transcripts in testdata show its rules at work.
package schedule

import (
	"cmp"
	"slices"
	"time"
)

// Lane is a sequence of frames with its own receipts. Within a lane, a partition's live messages leave in order.
type Lane uint8

// The lanes.
const (
	// Live carries the batches that writes are waiting for.
	Live Lane = iota
	// Bulk carries the batches of followers that catch up. It has its own connection, which an operator may throttle.
	Bulk
	// Calls carries appends on their way to a leader, and pages. It never waits for the peer's disk.
	Calls
	Lanes
)

// Slots is how many messages of a lane can travel in pieces at once.
const Slots = 8

// A message that takes the link no longer than wholeWithin isn't cut, because cutting copies it three more times.
const wholeWithin = 8 * time.Millisecond

// A larger message is always cut, because the remote might refuse it.
const maxWhole = 2 << 20

// The classes of traffic.
const (
	liveTraffic = iota
	catchingUp
	oldPages
	classes
)

// costs is what a byte counts in each class. So live traffic gets at least half of a link, and the others a quarter each.
var byteCosts = [classes]int64{liveTraffic: 1, catchingUp: 2, oldPages: 2}

// Message is something that waits for the link.
type Message[T any] struct {
	Content   T
	Lane      Lane
	Topic     string
	Partition uint32
	Size      int
	// IsOld marks a page for a reader that is behind, and IsWhole a message that the peer can't take in pieces.
	IsOld, IsWhole bool
	// Deadline is when the last caller gives up on the message, or 0.
	Deadline time.Duration

	sent, slot int
	hasEnded   bool
}

// Unsent returns how many bytes haven't left.
func (m *Message[T]) Unsent() int { return m.Size - m.sent }

func (m *Message[T]) class() int {
	switch {
	case m.Lane == Bulk:
		return catchingUp
	case m.IsOld:
		return oldPages
	}
	return liveTraffic
}

// Piece is the bytes of a message from From up to To. If IsLate is set, the message was dropped instead.
type Piece[T any] struct {
	Of             *Message[T]
	From, To, Slot int
	IsLate         bool
}

// Flight is what the scheduler needs to know when a frame's receipt arrives.
type Flight struct {
	// IsTimed means that the peer must confirm the frame at once. Small frames on an idle link save that message.
	IsTimed bool
	Size    int
	SentAt  time.Duration

	lane    Lane
	isAlone bool
	// delivered is the scheduler's count when the frame left.
	delivered int64
}

// Scheduler orders all that logs send to one peer, so that no sender makes the others wait in its queue. The classes take
// turns by bytes, then the topics of a class, and then the partitions of a topic.
type Scheduler[T any] struct {
	// Interleaves means that the peer has all Slots. Otherwise it has one for each lane.
	Interleaves bool

	topics [classes]turns[T]
	// served counts each class's costs, and clock is the count at which the latest turn began.
	served [classes]int64
	clock  int64
	// cut has the messages that have left in part.
	partial        [Lanes][Slots]*Message[T]
	isPaused       [Lanes]bool
	queued, flying [Lanes]int

	window  window
	meter   meter
	wayBack wayBack
	// delivered counts the bytes that have arrived, and timed the timed frames in flight.
	delivered int64
	timed     int
	// Receipts account for the time up to knownAt. presumed is what has probably arrived since.
	knownAt  time.Duration
	presumed int
}

// New returns the scheduler for a link of which nothing is known.
func New[T any]() *Scheduler[T] { return &Scheduler[T]{window: window{size: firstWindow}} }

// Add queues a message.
func (s *Scheduler[T]) Add(m *Message[T]) {
	topic := s.topics[m.class()].flow(flowKey{lane: m.Lane, topic: m.Topic})
	p := topic.partitions.flow(flowKey{partition: m.Partition})
	p.queue = append(p.queue, m)
	s.queued[m.Lane] += m.Size
}

// Remove ends a message, even between two pieces.
func (s *Scheduler[T]) Remove(m *Message[T]) {
	if m.hasEnded {
		return
	}
	m.hasEnded = true
	s.queued[m.Lane] -= m.Unsent()
	if s.partial[m.Lane][m.slot] == m {
		s.partial[m.Lane][m.slot] = nil
		s.resumeFlows()
	}
}

func (s *Scheduler[T]) resumeFlows() {
	for class := range s.topics {
		s.topics[class].resumeFlows()
	}
}

// Pause says whether a lane must begin no further message, because too much waits for the peer's disk.
func (s *Scheduler[T]) Pause(lane Lane, isPaused bool) {
	if s.isPaused[lane] && !isPaused {
		s.resumeFlows()
	}
	s.isPaused[lane] = isPaused
}

// Queued returns the unsent bytes of a lane.
func (s *Scheduler[T]) Queued(lane Lane) int { return s.queued[lane] }

// IsBusy reports whether a lane has anything queued or in flight.
func (s *Scheduler[T]) IsBusy(lane Lane) bool { return s.queued[lane]+s.flying[lane] > 0 }

// Messages returns what waits in a lane.
func (s *Scheduler[T]) Messages(lane Lane) (open []*Message[T]) {
	for class := range s.topics {
		open = s.topics[class].appendOpen(open)
	}
	return slices.DeleteFunc(open, func(m *Message[T]) bool { return m.Lane != lane })
}

func (s *Scheduler[T]) inFlight() int { return s.flying[Live] + s.flying[Calls] + s.flying[Bulk] }

// room returns how much of the window is free for a lane. Bulk frames may be waiting for an operator's limit instead of
// the link, so they take at most a third of the window from the others.
func (s *Scheduler[T]) room(isBulk bool) int {
	limit, bulk := s.window.limit(), s.flying[Bulk]
	if !isBulk {
		bulk = min(bulk, limit/3)
	}
	return limit + s.presumed - s.flying[Live] - s.flying[Calls] - bulk
}

// presume keeps frames leaving evenly while their receipts queue behind the peer's own traffic. Otherwise receipts come
// in bursts, and the two directions of a full link take turns at standing idle.
func (s *Scheduler[T]) presume(now time.Duration) {
	w := &s.window
	s.presumed = 0
	if !w.isDraining && s.timed > 0 {
		d := min(max(now-s.knownAt, 0), w.allowed()+maxWayBack)
		rate := min(w.rate(), s.meter.rate()) // nothing is presumed of a link that hasn't been measured
		s.presumed = min(rate.bytesIn(d), s.inFlight())
	}
}

// Next returns what to send now, if anything. Report each frame with [Scheduler.Sent].
func (s *Scheduler[T]) Next(now time.Duration) (_ Piece[T], ok bool) {
	s.window.forget(now)
	s.presume(now)
	var topic *flow[T]
	class := 0
	for c := range classes {
		// A reader asks for one page at a time, so a class keeps the share that it has missed during a round trip.
		s.served[c] = max(s.served[c], s.clock-int64(s.window.size))
		if s.room(c == catchingUp) <= 0 || topic != nil && s.served[c] >= s.served[class] {
			continue
		}
		if first := s.firstTopic(c); first != nil {
			topic, class = first, c
		}
	}
	if topic == nil {
		return Piece[T]{}, false
	}
	m := topic.current
	if s.isLate(m, now) {
		s.Remove(m)
		return Piece[T]{Of: m, IsLate: true}, true
	}
	size := s.nextSize(m)
	if m.sent == 0 && size < m.Size {
		m.slot = s.slotFor(m)
		s.partial[m.Lane][m.slot] = m
	}
	s.topics[class].charge(topic, size)
	s.clock = max(s.clock, s.served[class])
	s.served[class] += byteCosts[class] * int64(size)
	s.queued[m.Lane] -= size
	m.sent += size
	if m.Unsent() == 0 {
		s.Remove(m)
	}
	return Piece[T]{Of: m, From: m.sent - size, To: m.sent, Slot: m.slot}, true
}

// firstTopic returns the topic whose turn it is in a class, or nil.
func (s *Scheduler[T]) firstTopic(class int) *flow[T] {
	for topics := &s.topics[class]; topics.ready.Len() > 0; {
		f := topics.ready.First()
		switch m := f.head(); {
		case m == nil:
			topics.remove(f)
		case m.sent == 0 && (s.isPaused[m.Lane] || s.nextSize(m) < m.Size && s.slotFor(m) < 0):
			topics.setAside(f)
		default:
			return f
		}
	}
	return nil
}

// slotFor returns -1 if a message can't begin to travel in pieces. It may interrupt only much larger ones of its class.
// Messages of like size go one after the other, because side by side they would all arrive as late as the last.
func (s *Scheduler[T]) slotFor(m *Message[T]) int {
	slots := s.partial[m.Lane][:]
	for _, other := range slots {
		if other != nil && (!s.Interleaves || other.class() == m.class() && other.Size < 2*m.Size) {
			return -1
		}
	}
	return slices.Index(slots, nil)
}

// PieceSize returns how many bytes a frame should have.
func (s *Scheduler[T]) PieceSize() int { return min(max(s.window.limit()/8, MinPiece), MaxPiece) }

func (s *Scheduler[T]) nextSize(m *Message[T]) int {
	switch w := &s.window; {
	case m.IsWhole:
		return m.Size
	case w.base == 0: // a large frame would add its own length to the base
		return min(m.Unsent(), MinPiece)
	case m.Size > maxWhole:
	case m.sent == 0 && m.Lane != Bulk && m.Size <= max(s.room(false), rateOf(w.limit(), w.allowed()).bytesIn(wholeWithin)):
		return m.Size
	}
	return min(m.Unsent(), s.PieceSize())
}

// isLate reports whether a message would arrive after its deadline, while others wait. Without this rule a busy link would
// always be sending the page of the reader that is about to give up.
func (s *Scheduler[T]) isLate(m *Message[T], now time.Duration) bool {
	if m.Deadline == 0 {
		return false
	}
	if speed := s.meter.rate(); speed > 0 && m.sent == 0 && s.queued[m.Lane] > m.Size {
		now += max(speed, s.window.rate()).timeFor(m.Size + s.flying[Live] + s.flying[Calls])
	}
	return now >= m.Deadline
}

// Sent counts a frame with so many bytes of messages as in flight.
func (s *Scheduler[T]) Sent(lane Lane, size int, now time.Duration) Flight {
	s.flying[lane] += size
	f := Flight{Size: size, SentAt: now, lane: lane, isAlone: s.window.isDraining, delivered: s.delivered + int64(s.presumed)}
	f.IsTimed = size >= MinPiece || size > 0 && s.room(false)-s.presumed < s.window.limit()*3/4
	if lane == Live && s.isFastAndIdle() {
		f.IsTimed = false
	}
	if !f.IsTimed {
		return f
	}
	if s.timed == 0 {
		if now-s.knownAt > crowdedFor { // no queue has lasted through this pause
			s.window.slowSince = 0
		}
		s.knownAt = now + s.window.base
	}
	s.timed++
	return f
}

// isFastAndIdle reports whether the link carries all that is in flight within a moment. There is no queue to measure then,
// and a receipt for each batch would only cost processor time.
func (s *Scheduler[T]) isFastAndIdle() bool {
	const fast, few = 20 << 20, firstWindow * 3 / 4
	return s.meter.rate() >= fast && s.window.limit() >= firstWindow && s.inFlight() <= few
}

// Lost takes a frame out of the window.
func (s *Scheduler[T]) Lost(f Flight) {
	s.flying[f.lane] -= f.Size
	if f.IsTimed {
		s.timed--
	}
}

// Arrived takes a frame out of the window, and learns from its round trip. peerTime is when the receipt left, on the
// peer's clock, or 0 if the peer doesn't say.
func (s *Scheduler[T]) Arrived(f Flight, peerTime, now time.Duration) {
	s.Lost(f)
	s.delivered += int64(f.Size)
	if peerTime != 0 {
		delay := s.wayBack.delay(peerTime, now)
		if delay > now-f.SentAt { // a clock has jumped
			s.wayBack = wayBack{}
			delay = 0
		}
		now -= min(delay, s.window.allowed()+2*maxWayBack)
	}
	if !f.IsTimed {
		return
	}
	gap := now - max(s.knownAt, f.SentAt+s.window.base)
	s.window.measure(f, int(min(s.delivered-f.delivered, 2*maxWindow)), f.Size+s.inFlight(), gap, now)
	if s.flying[Live]+s.flying[Calls] > 0 || f.lane != Bulk { // on its own, Bulk may show only the operator's limit
		s.meter.add(f.Size, gap)
	}
	s.knownAt = now
}

// ForgetPath is for a peer that has restarted. It has a new clock, and may be somewhere else.
func (s *Scheduler[T]) ForgetPath() {
	s.window = window{size: firstWindow}
	s.meter = meter{}
	s.wayBack = wayBack{}
}

// Path is the state of a link.
type Path struct {
	Window int
	// Speed is what the link could carry for all senders together. GrewAt is when the window last proved too small for it.
	Speed  Rate
	GrewAt time.Duration

	// OwedSince is since when the peer has owed a receipt without giving one, or 0. The exchange adds it.
	OwedSince time.Duration
}

// Silence returns how long the peer has owed a receipt.
func (p Path) Silence(now time.Duration) time.Duration { return now - cmp.Or(p.OwedSince, now) }

// Path returns the present measurements.
func (s *Scheduler[T]) Path() Path {
	return Path{Window: s.window.size, Speed: s.meter.rate(), GrewAt: s.window.grewAt}
}
