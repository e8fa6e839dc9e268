package ordinary

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/messages/handover"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// A server records in the metadata that it owns its partition, if anybody needs to know: subscribers of the owners, a
// resize, or the next leader after a handover. And it is asked before its replica transfers the leadership.

const (
	recordTimeout = 5 * time.Second
	recordPause   = time.Second
	// announcePause is the time between two attempts to announce a departure.
	announcePause = 100 * time.Millisecond
	// yieldTimeout is longer than the two election timeouts after which a replica gives a transfer up.
	yieldTimeout = 30 * time.Second
	// announceAfter is how long a transfer waits for the actors, because it needs no announcement if they have stopped.
	announceAfter = 20 * time.Millisecond
)

// recordDue is the timer after which the owner is recorded again.
type recordDue struct{ token uint64 }

// announceDue is the timer after which a departure is announced again.
type announceDue struct {
	of    *departure
	until time.Duration
}

func (s *server) ownerRecord(token uint64) *metadata.RecordOwner {
	return &metadata.RecordOwner{
		Group:     s.name,
		NodeId:    s.node,
		Token:     token,
		Resizable: s.host.isResizable(),
	}
}

// recordOwner also says that the server needs its predecessors no more. It repeats its command until that is applied,
// or until the token is out of use. The metadata keeps the owner with the highest token. So it doesn't matter if the
// command of a deposed leader with token 7 arrives after that of its successor with 8.
func (s *server) recordOwner(ctx actor.Context, token uint64) {
	if !s.serving || token != s.token {
		return
	}
	command := s.ownerRecord(token)
	command.HasInherited = s.host.handsOver()
	s.recordedResizable = command.Resizable
	actors.Ask(ctx, s.metadata(ctx), consensus.NewPropose(command), recordTimeout, func(res any, err error) {
		if _, err := consensus.Reply[*consensus.Proposed](res, err); err != nil {
			s.env.After(recordPause, ctx.Self(), &recordDue{token})
		} else if token == s.token {
			s.onOwnerRecorded(ctx)
			s.advance(ctx)
		}
	})
}

// mayAnnounce reports whether a transfer waits, for which the departure can still be announced. In a later
// term it can't, because another leader may have handled newer messages meanwhile.
func (s *server) mayAnnounce() bool {
	d := s.departure
	return len(s.yields) > 0 && s.host.handsOver() && d.announcement == unannounced && d.term == s.term
}

// announce tells the metadata that the partition's next leader must ask this server before it starts actors. It repeats
// its command until the given time, because the metadata may be electing a leader.
//
// The note counts only if this server still leads after it was applied, because only then do all later leaders see it.
// Say this node is frozen before its command leaves. The next leader finds no note and handles newer messages. When the
// command arrives at last, the leader after that one would ask for the older messages.
func (s *server) announce(ctx actor.Context, d *departure, until time.Duration) {
	d.announcement = announcing
	command := s.ownerRecord(max(d.token, s.claimed)) // the metadata ignores a token below the one that it has
	command.HandsOver = true
	finish := func(err error) {
		if err == nil && d == s.departure && d.term == s.term {
			s.handOver(d)
			s.advance(ctx)
		} else {
			s.env.After(announcePause, ctx.Self(), &announceDue{d, until})
		}
	}
	actors.Ask(ctx, s.metadata(ctx), consensus.NewPropose(command), until-s.env.Boot(), func(res any, err error) {
		if _, err := consensus.Reply[*consensus.Proposed](res, err); err != nil {
			finish(err)
			return
		}
		s.confirmLeadership(ctx, max(until-s.env.Boot(), announcePause), finish)
	})
}

func (s *server) onAnnounceDue(ctx actor.Context, m *announceDue) {
	switch d := m.of; {
	case d != s.departure, d.announcement != announcing:
	case d.term == s.term && s.env.Boot() < m.until:
		s.announce(ctx, d, m.until)
	default:
		d.announcement = announceFailed
		// The transfer doesn't wait for actors by key, an election waits for nobody, and now the successors won't either.
		if !s.host.singleton || d.term != s.term {
			s.setStopReason(StopReplaced)
		}
	}
}

// mayTransfer reports whether the next leader would start no actor beside an old one, and miss no message.
func (s *server) mayTransfer(ctx actor.Context) bool {
	d := s.departure
	switch {
	case d == nil, d.announcement == announced:
		return true
	case d.announcement == announcing:
		return false
	case len(s.keys) == 0:
		return true
	case !s.mayAnnounce():
		// Actors by key can't hold the transfer up, because one of them may wait for the answer of another.
		return !s.host.singleton
	case s.env.Boot() < d.began+announceAfter:
		s.departureAlarm.Set(ctx, d.began+announceAfter, &departureDue{})
	default:
		s.announce(ctx, d, s.env.Boot()+recordTimeout)
	}
	return false
}

// continueYields lets the transfers that wait go on. If a transfer fails, this node still leads, and starts the actors
// again with a new token.
func (s *server) continueYields(ctx actor.Context) {
	if len(s.yields) == 0 || s.inheritance != nil { // the next leader would have two predecessors, in an unknown order
		return
	}
	s.stepDown(ctx, StopMoving)
	if !s.mayTransfer(ctx) {
		return
	}
	for _, y := range s.yields {
		s.transfers++
		actors.Ask(ctx, s.group, &handover.Yielded{ToReplica: y.ToReplica}, yieldTimeout, func(answer any, _ error) {
			if answer != nil && y.Caller != nil {
				actors.Send(actors.Default, ctx, y.Caller, answer)
			}
			// The replica publishes its new leader only after it has answered.
			_, hasMoved := answer.(*consensus.LeadershipTransferred)
			if s.transfers--; !hasMoved && s.transfers == 0 && s.leads() && !s.serving && s.attempt == nil {
				s.getToken(ctx, 0)
			}
		})
	}
	s.yields = nil
}
