package ordinary

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/messages/handover"
)

// A server is asked before its replica transfers the leadership. It steps down, announces its departure in the metadata
// if it has actors or messages left, and only then lets the transfer go on.

const (
	// announcePause is the time between two attempts to announce a departure.
	announcePause = 100 * time.Millisecond
	// yieldTimeout is longer than the two election timeouts after which a replica gives a transfer up.
	yieldTimeout = 30 * time.Second
	// announceAfter is how long a transfer waits for the actors, because it needs no announcement if they have stopped.
	announceAfter = 20 * time.Millisecond
)

// announceDue is the timer after which a departure is announced again.
type announceDue struct {
	of    *departure
	until time.Duration
}

func (h *handovers) onYield(m *handover.Yield) { h.yields = append(h.yields, m) }

// mayAnnounce reports whether a transfer waits, for which the departure can still be announced. In a later
// term it can't, because another leader may have handled newer messages meanwhile.
func (h *handovers) mayAnnounce() bool {
	d := h.departure
	return len(h.yields) > 0 && h.host.handsOver() && d.announcement == unannounced && d.term == h.tenure.term
}

// announce tells the metadata that the partition's next leader must ask this server before it starts actors. It repeats
// its command until the given time, because the metadata may be electing a leader.
//
// The note counts only if this server still leads after it was applied, because only then do all later leaders see it.
// Say this node is frozen before its command leaves. The next leader finds no note and handles newer messages. When the
// command arrives at last, the leader after that one would ask for the older messages.
func (h *handovers) announce(ctx actor.Context, d *departure, until time.Duration) {
	d.announcement = announcing
	command := h.tenure.ownerRecord(max(d.token, h.tenure.claimed)) // the metadata ignores a token below the one that it has
	command.HandsOver = true
	finish := func(err error) {
		if err == nil && d == h.departure && d.term == h.tenure.term {
			h.handOver(d)
			h.advance(ctx)
		} else {
			h.env.After(announcePause, ctx.Self(), &announceDue{d, until})
		}
	}
	actors.Ask(ctx, h.metadata(ctx), consensus.NewPropose(command), until-h.env.Boot(), func(res any, err error) {
		if _, err := consensus.Reply[*consensus.Proposed](res, err); err != nil {
			finish(err)
			return
		}
		h.tenure.confirmLeadership(ctx, max(until-h.env.Boot(), announcePause), finish)
	})
}

func (h *handovers) onAnnounceDue(ctx actor.Context, m *announceDue) {
	switch d := m.of; {
	case d != h.departure, d.announcement != announcing:
	case d.term == h.tenure.term && h.env.Boot() < m.until:
		h.announce(ctx, d, m.until)
	default:
		d.announcement = announceFailed
		// The transfer doesn't wait for actors by key, an election waits for nobody, and now the successors won't either.
		if !h.host.singleton || d.term != h.tenure.term {
			h.setStopReason(StopReplaced)
		}
	}
}

// mayTransfer reports whether the next leader would start no actor beside an old one, and miss no message.
func (h *handovers) mayTransfer(ctx actor.Context) bool {
	d := h.departure
	switch {
	case d == nil, d.announcement == announced:
		return true
	case d.announcement == announcing:
		return false
	case h.keys.count() == 0:
		return true
	case !h.mayAnnounce():
		// Actors by key can't hold the transfer up, because one of them may wait for the answer of another.
		return !h.host.singleton
	case h.env.Boot() < d.began+announceAfter:
		h.departureAlarm.Set(ctx, d.began+announceAfter, &departureDue{})
	default:
		h.announce(ctx, d, h.env.Boot()+recordTimeout)
	}
	return false
}

// continueYields lets the transfers that wait go on. If a transfer fails, this node still leads, and starts the actors
// again with a new token.
func (h *handovers) continueYields(ctx actor.Context) {
	if len(h.yields) == 0 || h.inheritance != nil { // the next leader would have two predecessors, in an unknown order
		return
	}
	h.stepDown(ctx, StopMoving)
	if !h.mayTransfer(ctx) {
		return
	}
	for _, y := range h.yields {
		h.transfers++
		actors.Ask(ctx, h.group, &handover.Yielded{ToReplica: y.ToReplica}, yieldTimeout, func(answer any, _ error) {
			if answer != nil && y.Caller != nil {
				actors.Send(actors.Default, ctx, y.Caller, answer)
			}
			// The replica publishes its new leader only after it has answered.
			_, hasMoved := answer.(*consensus.LeadershipTransferred)
			h.transfers--
			if !hasMoved && h.transfers == 0 && h.tenure.leads() && !h.tenure.serving && h.tenure.attempt == nil {
				h.tenure.getToken(ctx, 0)
			}
		})
	}
	h.yields = nil
}
