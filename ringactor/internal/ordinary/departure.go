package ordinary

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// A server that stops serving lets its actors go on with their mailboxes for the [Grace], stops them then, and leaves
// behind those that still run after the kind's stop timeout. What becomes of the messages that are left depends on
// whether a successor knows of them:
//
//	this server                metadata                  successor
//	  closes the streams
//	  RecordOwner{HandsOver} ->   notes this node
//	  confirms that it leads
//	  transfers the leadership ------------------------->  IssueToken names this node
//	  <--------------------------------------------------  Inherit; new messages to busy keys wait
//	  Inherited: messages, busy keys ------------------->  puts them first, and starts the actors of the other keys
//
// Without that note, as after an election that nobody has planned, the successor starts at once. The messages would
// then be handled after newer ones, so they become dead letters.

const (
	// successorPatience is how long messages wait for a successor that doesn't ask. A node that stops waits only for
	// retiredPatience, because the other nodes may be stopping too, and only for emptyPatience if it has no message.
	successorPatience = 30 * time.Second
	retiredPatience   = 5 * time.Second
	emptyPatience     = time.Second
)

// departure is the time from the end of a server's service until it has no actors and no messages left.
type departure struct {
	token, term  uint64 // of the service
	began        time.Duration
	reason       StopReason
	graceOver    bool
	dropped      bool // the messages that were left have become dead letters
	announcement announcement
	// heard is when a successor has last asked, or when the handover has begun.
	heard time.Duration
	// successors has those that have asked, by partition. expected is how many there will be, or 0 if none has asked.
	successors map[uint32]*successor
	expected   int
	finished   int // the successors that were told that nothing is left
}

// announcement says whether successors will ask for the messages.
type announcement uint8

const (
	unannounced announcement = iota
	announcing
	announceFailed
	announced
)

// The timers of a departure. The first two also apply if the server serves again by then.
type (
	graceEnded   struct{ of *departure }
	stopTimedOut struct{ of *departure }
	departureDue struct{ _ byte }
)

// stepDown stops taking requests, and lets the actors finish the requests that they already have.
func (s *server) stepDown(ctx actor.Context, why StopReason) {
	wasServing := s.serving
	s.endService()
	if !wasServing {
		return
	}
	s.log.Debug("stopping the actors of the partition", zap.Int("actors", len(s.keys)))
	d := &departure{token: s.token, term: s.term, began: s.env.Boot(), successors: map[uint32]*successor{}}
	s.departure = d
	if s.inheritance != nil {
		// Our successor asks the same predecessors, and would get their messages after those that wait here.
		for _, k := range s.inheritance.waiting {
			s.dropWaiting(k, "its node no longer leads the partition")
		}
		s.inheritance = nil
	}
	if len(s.keys) == 0 {
		d.graceOver = true
	} else {
		s.env.After(s.host.grace(), ctx.Self(), &graceEnded{d})
		s.env.After(s.host.stopTime(), ctx.Self(), &stopTimedOut{d})
	}
	s.setStopReason(why)
	for _, k := range s.allKeys() {
		s.settle(ctx, k)
	}
}

func (s *server) endService() {
	s.serving, s.attempt = false, nil
	s.closeStreams()
}

func (s *server) setStopReason(why StopReason) {
	s.departure.reason = why
	for _, k := range s.allKeys() {
		if k.activation != nil {
			k.activation.reason.Store(uint32(why))
		}
	}
}

// handOver is called once it is known that successors will ask for the messages.
func (s *server) handOver(d *departure) {
	if d.announcement == announced {
		return
	}
	d.announcement = announced
	d.heard = s.env.Boot()
	s.tellRouters(&protocol.Reply{HandsOver: true})
}

// leavePartition begins a handover that this server hasn't announced itself, because the kind was resized.
func (s *server) leavePartition(ctx actor.Context) {
	s.stepDown(ctx, StopMoving)
	if d := s.departure; d != nil && d.announcement != announced {
		s.setStopReason(StopMoving)
		s.handOver(d)
	}
}

// endGrace stops the actors that are still running.
func (s *server) endGrace(ctx actor.Context, d *departure) {
	d.graceOver = true
	for _, k := range s.allKeys() {
		if a := k.activation; a != nil && a.identity.Token <= d.token {
			a.stop(ctx.ActorSystem())
		}
	}
}

// endStopTime leaves the actors behind that have not stopped, so that their keys can have new ones. It also fails the
// requests that they have left unanswered.
func (s *server) endStopTime(ctx actor.Context, d *departure) {
	for _, k := range s.allKeys() {
		if a := k.activation; a != nil && a.identity.Token <= d.token {
			s.leaveBehind(ctx, a)
		}
	}
	for _, m := range s.answers.withdrawIf(func(m *message) bool { return m.begun.Load() && m.arrived <= d.began }) {
		s.reply(m, unknown("the actor was stopped before it answered"))
		s.onRequestEnded(ctx, m.key, s.env.Boot())
	}
}

// continueDeparture ends the departure when no actor runs, and nobody will take further messages.
func (s *server) continueDeparture(ctx actor.Context) {
	d := s.departure
	if d == nil || d.announcement == announcing {
		return
	}
	if d.announcement != announced {
		if d.graceOver && !s.mayAnnounce() && !d.dropped {
			d.dropped = true
			s.dropAll("its node no longer leads the partition")
		}
		return
	}
	if len(s.byActor) > 0 {
		return
	}
	if d.expected == 0 || d.finished < d.expected {
		if until := d.heard + s.patience(); s.env.Boot() < until {
			s.departureAlarm.Set(ctx, until, &departureDue{})
			return
		}
	}
	if len(s.keys) > 0 {
		s.warn("no successor has taken the waiting messages, so they are dead letters", zap.Int("keys", len(s.keys)))
	}
	s.endDeparture("its partition has no successor")
}

func (s *server) patience() time.Duration {
	switch {
	case !s.host.retired.Load():
		return successorPatience
	case len(s.keys) > 0:
		return retiredPatience
	}
	return emptyPatience
}

// isDeparting reports whether the server has actors or messages of a service that has ended, or waits for successors.
func (s *server) isDeparting() bool {
	d := s.departure
	return d != nil && (len(s.keys) > 0 || d.announcement == announcing || d.announcement == announced)
}

// endDeparture drops the messages that no successor has taken, or has confirmed.
func (s *server) endDeparture(why string) {
	s.dropUnconfirmed()
	s.dropAll(why)
	s.departure = nil
}

func (s *server) dropAll(why string) {
	for _, k := range s.allKeys() {
		s.dropWaiting(k, why)
		if k.activation == nil {
			s.forget(k)
		}
	}
}

// resume ends a departure because this server serves again, with a new token. The next actors get the waiting
// messages only if no other server can have handled newer ones meanwhile.
func (s *server) resume(ctx actor.Context, isOwnPredecessor bool) {
	d := s.departure
	if d == nil {
		return
	}
	for _, k := range s.allKeys() {
		if a := k.activation; a != nil && !a.isFunction { // a function has the rest of its time to return
			a.stop(ctx.ActorSystem())
		}
	}
	if isOwnPredecessor && d.announcement == announced || d.term == s.term {
		s.dropUnconfirmed()
		s.departure = nil
		return
	}
	s.endDeparture("another node has led the partition meanwhile")
}
