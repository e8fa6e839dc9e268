package hosting

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/budget"
)

// balanceAfter is the time between the two checks at which a group must be healthy before its preferred replica gets the leadership. It doubles with each transfer,
// in case that replica can't keep the leadership.
var balanceAfter = backoff.Policy{Min: 10 * time.Second, Max: 30 * time.Minute}

const (
	// backoffLifetime is the time without a transfer after which the backoff starts over. It is long, because the other replicas may take turns with this one.
	backoffLifetime = 12 * time.Hour
	// eagerDelay takes the place of balanceAfter for an eager group. A join can take three rounds of transfers, which must fit into half a minute.
	eagerDelay = 5 * time.Second
	// lagTolerated is how far a replica may be behind in any case: a busy group defers its appends.
	lagTolerated = 200 * time.Millisecond
	// transfersMax is the number of transfers in progress at which those for balance wait.
	transfersMax = 16
	// unableFor is for how long a leader believes a replica that has said that it can't take over.
	unableFor = 10 * time.Second
)

// balanceBackoff is what a replica remembers of its transfers to the preferred one.
type balanceBackoff struct {
	to   uint64        // that replica; the backoff doesn't hold for another one
	last time.Duration // when the last one began
	next time.Duration // the delay of the next one; 0: there was none
}

func (b *balanceBackoff) delay(to uint64, now time.Duration) time.Duration {
	if b.next == 0 || to != b.to || now-b.last > backoffLifetime {
		return balanceAfter.Min
	}
	return b.next
}

func (b *balanceBackoff) noteTransfer(to uint64, now time.Duration) {
	b.to, b.last, b.next = to, now, balanceAfter.After(b.delay(to, now))
}

// standing returns what this node knows about a replica of a group. Only a probe tells whether another one is unable.
func (h *host) standing(r *replica, p *consensus.Peer) (s leaderrank.Standing) {
	if h.standings != nil {
		s = h.standings.Of(r.group, p.GetNodeId())
	}
	now := h.env.Boot()
	s.Unable = now < r.leader.unable[p.GetReplica()]
	if p.GetReplica() == h.cfg.Replica.Replica {
		s.Unable = h.isShort(r.group) || r.failure.isRecent(now)
	}
	return s
}

// isEager returns [leaderrank.Standing.Eager].
func (h *host) isEager(r *replica) bool {
	return h.standings != nil && h.standings.Of(r.group, h.cfg.Replica.NodeID).Eager
}

func (h *host) isPreferred(r *replica) bool {
	return slices.ContainsFunc(r.wants.Replicas, func(w consensus.HostedReplica) bool {
		return w.Preferred && w.Peer.GetReplica() == h.cfg.Replica.Replica
	})
}

// ownsTooMuch reports whether this replica is the owner of an eager group that another should lead.
func (h *host) ownsTooMuch(r *replica) bool {
	return h.standings != nil && !h.isPreferred(r) && h.standings.Of(r.group, h.cfg.Replica.NodeID).Owner
}

// isShort reports whether this node's replica of a group is short of room.
func (h *host) isShort(group string) bool {
	shared := h.cfg.Replica.Store.Budget
	return shared != nil && budget.LedgerOf(shared).IsShort(group)
}

func (h *host) onStandings(ctx actor.Context, m *leaderrank.Standings) {
	if h.standings = m; m.SlownessChanged {
		for _, r := range h.replicas {
			if r.pid != nil {
				h.workNow(ctx, r)
			}
		}
	}
	h.checkMetadata(ctx)
}

// noticeShortages makes the replicas due whose shortage has just begun or ended.
func (h *host) noticeShortages() {
	for _, r := range h.replicas {
		if r.pid != nil && !r.busy && r.short != h.isShort(r.group) {
			r.short, r.due = !r.short, h.env.Boot()
		}
	}
}

// pause returns how long nothing has to be done for a group that has settled. A replica that would have to hand over
// at once if it were elected is checked more often, and so is one that owns too much.
func (h *host) pause(r *replica) time.Duration {
	s := situation{wanted: r.wants.Replicas}
	for _, w := range s.wanted {
		s.members = append(s.members, member{peer: w.Peer, self: w.Peer.GetReplica() == h.cfg.Replica.Replica, standing: h.standing(r, w.Peer)})
	}
	if _, lost := s.best(func(member) bool { return true }); lost.IsUrgent() || r.short || h.ownsTooMuch(r) {
		return awayIntervals * h.cfg.Interval
	}
	return idleIntervals * h.cfg.Interval
}

// balance hands a group that has settled to a replica that has been the better leader for a while, or schedules the next check.
func (h *host) balance(ctx actor.Context, r *replica, s situation) {
	now := h.env.Boot()
	to, lost := s.nextLeader()
	if to.GetReplica() != r.leader.preferred {
		delay := r.backoff.delay(to.GetReplica(), now)
		if h.isEager(r) {
			delay = eagerDelay
		}
		r.leader.preferred, r.leader.balanceAt = to.GetReplica(), now+delay
	}
	switch {
	case to == nil:
		r.due = now + h.pause(r)
	case now < r.leader.balanceAt:
		r.due = min(now+h.pause(r), r.leader.balanceAt)
	default:
		h.handOver(ctx, r, to, lost)
	}
}

// handOver transfers the leadership to a replica that ranks higher, unless its node knows better. A quiesced group
// doesn't even notice that a replica has stopped.
func (h *host) handOver(ctx actor.Context, r *replica, to *consensus.Peer, lost leaderrank.Criterion) {
	h.probe(ctx, r, to, func(answer *ReplicaProbed) {
		now := h.env.Boot()
		switch {
		case r.pid == nil || r.leader.term == 0:
		case answer.GetUnable() || wouldHandBack(answer, r.failure.isRecent(now), lost):
			if now >= r.leader.unable[to.GetReplica()] { // if it was chosen although that was known, it would be again
				h.workNow(ctx, r)
			}
			r.leader.unable[to.GetReplica()] = now + unableFor
		case lost.IsUrgent():
			h.transfer(ctx, r, to, lost.String())
		case answer.failedWithin(balanceFailedAfter):
			r.due = now + h.pause(r)
		case h.transfers >= transfersMax || answer.GetApplyLagMs() > lagTolerated.Milliseconds(): // the next check is due in an interval
		default:
			r.leader.preferred = 0
			r.backoff.noteTransfer(to.GetReplica(), now)
			if r != h.metadata {
				h.meter.balanced.Add(1)
			}
			h.transfer(ctx, r, to, lost.String())
		}
	})
}

// wouldHandBack reports whether a replica on which the app has failed lately is no remedy. It would fail again, and the
// leadership would go back and forth.
func wouldHandBack(answer *ReplicaProbed, failsHere bool, lost leaderrank.Criterion) bool {
	return (failsHere || lost == leaderrank.Speed) && answer.failedWithin(retryFailedAfter)
}

func (h *host) transfer(ctx actor.Context, r *replica, to *consensus.Peer, reason string) {
	h.log.Info("transferring leadership", zap.String("group", r.group), zap.Uint64("to", to.GetNodeId()), zap.String("reason", reason))
	r.busy = true
	h.transfers++
	actors.Ask(ctx, r.pid, &consensus.TransferLeadership{ToReplica: to.GetReplica()}, changeTimeout, func(res any, err error) {
		r.busy = r.stopping
		h.transfers--
		if _, err := consensus.Reply[*consensus.LeadershipTransferred](res, err); err != nil {
			h.log.Warn("leadership not transferred", zap.String("group", r.group), zap.Uint64("to", to.GetNodeId()), zap.Error(err))
			h.avoid(r, to, avoidFor)
		}
	})
}
