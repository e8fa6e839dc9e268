package hosting

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
)

// balanceAfter is the time between the two checks at which a group must be healthy before its preferred replica gets the leadership. It doubles with each transfer,
// because a replica with a slow disk gives the leadership back.
var balanceAfter = backoff.Policy{Min: 10 * time.Second, Max: 30 * time.Minute}

const (
	// backoffLifetime is the time without a transfer after which the backoff starts over. It is long, because the other replicas may take turns with this one.
	backoffLifetime = 12 * time.Hour
	// lagTolerated is how far a replica may be behind in any case: a busy group defers its appends.
	lagTolerated = 200 * time.Millisecond
	// transfersMax is the number of transfers in progress at which those for balance wait.
	transfersMax = 16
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

// preferred returns the other replica that should lead a group that has settled. It returns nil unless all members are healthy: a transfer would risk the quorum.
func (s situation) preferred() *consensus.Peer {
	if slices.ContainsFunc(s.members, func(m member) bool { return m.silent || !m.caughtUp || m.lagging || s.avoid[m.id()] }) {
		return nil
	}
	for _, m := range s.members {
		if r, _ := s.want(m.id()); r.Preferred && !m.self {
			return m.peer
		}
	}
	return nil
}

// balance transfers the leadership of a group that has settled to the preferred replica, or schedules the next check.
func (h *host) balance(ctx actor.Context, r *replica, to *consensus.Peer) {
	now := h.env.Boot()
	if to.GetReplica() != r.leader.preferred {
		r.leader.preferred, r.leader.balanceAt = to.GetReplica(), now+r.backoff.delay(to.GetReplica(), now)
	}
	switch {
	case to == nil:
		r.due = now + h.pause(r)
	case now < r.leader.balanceAt:
		r.due = min(now+h.pause(r), r.leader.balanceAt)
	default:
		h.probe(ctx, r, to, func(answer *ReplicaProbed) { // a quiesced group doesn't notice that a replica has stopped
			if answer.failedWithin(balanceFailedAfter) {
				r.due = h.env.Boot() + h.pause(r)
				return
			}
			if r.pid == nil || h.transfers >= transfersMax || answer.GetApplyLagMs() > lagTolerated.Milliseconds() {
				return // the next check is due in an interval
			}
			r.leader.preferred = 0
			r.backoff.noteTransfer(to.GetReplica(), now)
			h.meter.balanced.Add(1)
			h.transfer(ctx, r, plan{transfer: to, reason: "another replica is preferred, for balance or for its zone"})
		})
	}
}
