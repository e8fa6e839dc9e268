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
func (h *handovers) stepDown(ctx actor.Context, why StopReason) {
	wasServing := h.tenure.serving
	h.endService()
	if !wasServing {
		return
	}
	h.log.Debug("stopping the actors of the partition", zap.Int("actors", h.keys.count()))
	d := &departure{token: h.tenure.token, term: h.tenure.term, began: h.env.Boot(), successors: map[uint32]*successor{}}
	h.departure = d
	if h.inheritance != nil {
		// Our successor asks the same predecessors, and would get their messages after those that wait here.
		for _, k := range h.inheritance.waiting {
			h.keys.dropWaiting(k, "its node no longer leads the partition")
		}
		h.inheritance = nil
	}
	if h.keys.count() == 0 {
		d.graceOver = true
	} else {
		h.env.After(h.host.grace(), ctx.Self(), &graceEnded{d})
		h.env.After(h.host.stopTime(), ctx.Self(), &stopTimedOut{d})
	}
	h.setStopReason(why)
	h.keys.settleAll(ctx)
}

func (h *handovers) endService() {
	if h.tenure.serving {
		h.keys.closeLanes()
	}
	h.tenure.end()
	h.sessions.closeStreams()
}

func (h *handovers) setStopReason(why StopReason) {
	h.departure.reason = why
	for _, a := range h.keys.activations() {
		a.reason.Store(uint32(why))
	}
}

// handOver is called once it is known that successors will ask for the messages.
func (h *handovers) handOver(d *departure) {
	if d.announcement == announced {
		return
	}
	d.announcement = announced
	d.heard = h.env.Boot()
	h.sessions.tellRouters(d.term, &protocol.Reply{HandsOver: true})
}

// leavePartition begins a handover that this server hasn't announced itself, because the kind was resized.
func (h *handovers) leavePartition(ctx actor.Context) {
	h.stepDown(ctx, StopMoving)
	if d := h.departure; d != nil && d.announcement != announced {
		h.setStopReason(StopMoving)
		h.handOver(d)
	}
}

// endGrace stops the actors that are still running.
func (h *handovers) endGrace(ctx actor.Context, d *departure) {
	d.graceOver = true
	for _, a := range h.keys.activations() {
		if a.identity.Token <= d.token {
			a.stop(ctx.ActorSystem())
		}
	}
}

// endStopTime leaves the actors behind that have not stopped, so that their keys can have new ones. It also fails the
// requests that they have left unanswered.
func (h *handovers) endStopTime(ctx actor.Context, d *departure) {
	for _, a := range h.keys.activations() {
		if a.identity.Token <= d.token {
			h.keys.leaveBehind(ctx, a)
		}
	}
	h.keys.failUnanswered(ctx, d.token)
}

// continueDeparture ends the departure when no actor runs, and nobody will take further messages.
func (h *handovers) continueDeparture(ctx actor.Context) {
	d := h.departure
	if d == nil || d.announcement == announcing {
		return
	}
	if d.announcement != announced {
		if d.graceOver && !h.mayAnnounce() && !d.dropped {
			d.dropped = true
			h.keys.dropAll("its node no longer leads the partition")
		}
		return
	}
	if h.keys.hasActors() {
		return
	}
	if d.expected == 0 || d.finished < d.expected {
		if until := d.heard + h.patience(); h.env.Boot() < until {
			h.departureAlarm.Set(ctx, until, &departureDue{})
			return
		}
	}
	if h.keys.count() > 0 {
		h.warn("no successor has taken the waiting messages, so they are dead letters", zap.Int("keys", h.keys.count()))
	}
	h.endDeparture("its partition has no successor")
}

func (h *handovers) patience() time.Duration {
	switch {
	case !h.host.retired.Load():
		return successorPatience
	case h.keys.count() > 0:
		return retiredPatience
	}
	return emptyPatience
}

// isDeparting reports whether the server has actors or messages of a service that has ended, or waits for successors.
func (h *handovers) isDeparting() bool {
	d := h.departure
	return d != nil && (h.keys.count() > 0 || d.announcement == announcing || d.announcement == announced)
}

// endDeparture drops the messages that no successor has taken, or has confirmed.
func (h *handovers) endDeparture(why string) {
	h.dropUnconfirmed()
	h.keys.dropAll(why)
	h.departure = nil
}

// resume ends a departure because this server serves again, with a new token. The next actors get the waiting
// messages only if no other server can have handled newer ones meanwhile.
func (h *handovers) resume(ctx actor.Context, isOwnPredecessor bool) {
	d := h.departure
	if d == nil {
		return
	}
	for _, a := range h.keys.activations() {
		if !a.isFunction { // a function has the rest of its time to return
			a.stop(ctx.ActorSystem())
		}
	}
	if isOwnPredecessor && d.announcement == announced || d.term == h.tenure.term {
		h.dropUnconfirmed()
		h.departure = nil
		return
	}
	h.endDeparture("another node has led the partition meanwhile")
}
