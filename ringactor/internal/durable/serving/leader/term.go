package leader

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
)

// A server resets itself in two ways. When its term ends, it forgets all requests, and their routers send them to the
// next leader. When it only doesn't know whether its entries were committed, it keeps the requests and evaluates them
// again. Either way, the replicated state tells which requests have taken effect.

// part is the lifecycle that all parts of a server share. A part that has nothing to discard inherits an empty method
// from [shared].
type part interface {
	// forgetInFlight discards whatever relies on entries that may never be committed.
	forgetInFlight()
	// endTerm discards whatever else the part knew as a leader. It follows forgetInFlight.
	endTerm(ctx actor.Context)
}

func (*shared) forgetInFlight()       {}
func (*shared) endTerm(actor.Context) {}

func (s *server) onLeaderChanged(ctx actor.Context, e *consensus.LeaderChanged) {
	if e.GetTerm() == s.term && e.GetLeader().GetNodeId() == s.leader.GetNodeId() {
		return
	}
	if s.leads() && e.GetTransferred() && e.GetTerm() > s.term {
		s.activities.handOver(ctx, s.p.Group.Partition, s.term, func(string) bool { return true })
	}
	s.stepDown(ctx, e.GetTerm(), e.GetLeader())
	switch {
	case s.leads():
		if e.GetTransferred() {
			s.activities.expectHandover(s.term - 1)
		}
		s.routers.answerSearches(ctx)
		s.begin(ctx)
	case s.leader != nil:
		clear(s.routers.searches) // the routers have asked the new leader, too
	}
}

// begin waits until this replica has applied all that is committed, and then evaluates the requests
// that wait. A query does both: the group answers it after the leader has committed an entry of its own
// term.
func (s *server) begin(ctx actor.Context) {
	resets := s.resets
	s.ask(ctx, s.group, consensus.NewQuery(&replica.GetInfo{}), barrierTimeout, func(res any, err error) {
		if resets != s.resets || !s.leads() {
			return
		}
		if _, err := consensus.Reply[*replica.Info](res, err); err != nil {
			s.env.After(retryDelay, ctx.Self(), &retry{resets})
			return
		}
		s.serving, s.head = true, *s.replica.State()
		// An earlier entry of this term may still be applied, and contradict what is answered now. A new entry on the
		// same base state rules that out, so force one. All answers wait for it.
		if s.replica.Unsettled.Load() == s.term {
			s.entryNeeded = true
		}
		if s.activities.strays == nil {
			s.activities.suspectAll()
		}
		if s.watchedTerm != s.term {
			s.watchedTerm = s.term
			s.crashes.Watch()
		}
		s.waiting.begin(ctx)
		s.advance(ctx)
	})
}

// restart evaluates all requests again that have not been answered, because an entry in flight has no
// effect, or an unknown one.
func (s *server) restart(ctx actor.Context, err error, delay time.Duration) {
	s.metrics.restarts.Add(1)
	s.log.Debug("evaluating requests again", zap.Error(err))
	s.waiting.putBack(s.pipeline.unanswered())
	s.routers.voidUnsent()
	s.forgetInFlight()
	if delay > 0 {
		s.env.After(delay, ctx.Self(), &retry{s.resets})
		return
	}
	s.begin(ctx)
}

// forgetInFlight discards all that relies on entries in flight.
func (s *server) forgetInFlight() {
	s.resets++
	s.serving, s.inFlight = false, nil
	s.replica.Withdraw()
	s.wakeAlarm.Stop()
	for _, p := range s.parts() {
		p.forgetInFlight()
	}
}

// stepDown discards all that the server knew as a leader, and records the given term and leader.
func (s *server) stepDown(ctx actor.Context, term uint64, leader *consensus.Peer) {
	s.forgetInFlight()
	s.term, s.leader, s.entryNeeded = term, leader, false
	s.head = replica.State{} // it would keep records in memory that the replica has replaced
	for _, p := range s.parts() {
		p.endTerm(ctx)
	}
}
