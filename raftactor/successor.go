package raftactor

import (
	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// campaignBacklogMax is how many committed entries may be unapplied when a replica requests votes of its
// own accord. RawNode reads all of them before that, in search of membership changes.
const campaignBacklogMax = 1024

// neededTimeouts is for how many election timeouts a replica counts as needed after it has refused a
// candidate.
const neededTimeouts = 2

// canCampaign reports whether this replica may request votes. A voter with a large backlog leaves the
// election to the others, unless it had to refuse one of them: its log may be the only complete one.
func (r *groupState) canCampaign() bool {
	fit := r.view.Commit <= r.applied+campaignBacklogMax && r.applyLag() <= farBehindLag
	return !r.diskFull && (fit || r.ticks < r.neededUntil)
}

// successor transfers the leadership of a replica that was elected with a large backlog. Such a leader
// replicates its log, but answers nothing before it has applied all entries of earlier terms.
type successor struct {
	*groupState
	leadership *leadership

	askAt uint64 // in ticks: the earliest time at which the voters are asked again
}

// voterProgress is how far a voter has applied the log. Local message to the group itself.
type voterProgress struct{ instance, term, replica, applied uint64 }

// leadsFromBehind reports whether this replica leads, and is far from having applied earlier terms.
func (r *groupState) leadsFromBehind() bool {
	return r.applied < r.termStart && r.applyLag() > farBehindLag && r.isLeader()
}

func (s *successor) isWanted() bool { return s.leadership.transfer == nil && s.leadsFromBehind() }

// search asks the other voters for their status.
func (s *successor) search(ctx actor.Context) {
	if s.ticks < s.askAt || !s.isWanted() {
		return
	}
	s.askAt = s.ticks + uint64(s.cfg.heartbeatTicks())
	for _, id := range s.config.Voters() {
		pid, progress := s.pid(id, actors.RaftName(s.cfg.Group)), &voterProgress{instance: s.instance, term: s.view.Term, replica: id}
		if pid == nil || id == s.cfg.Replica {
			continue
		}
		actors.AskClass(actors.Control, ctx, pid, &consensus.GetStatus{}, s.cfg.ElectionTimeoutMin, func(res any, _ error) {
			if status, ok := res.(*consensus.Status); ok && status.GetLeader().GetReplica() == s.cfg.Replica {
				progress.applied = status.GetApplied()
				ctx.Send(ctx.Self(), progress)
			}
		})
	}
}

// consider transfers the leadership to a voter that has applied more than half of this replica's
// backlog. That is strictly more than here, so the leadership doesn't come back.
func (s *successor) consider(ctx actor.Context, m *voterProgress) {
	if m.instance != s.instance || s.phase != running || m.term != s.view.Term || !s.isWanted() ||
		m.applied <= s.applied+s.backlog.entries/2 || !s.config.Voter(m.replica) {
		return
	}
	s.meter.BacklogTransfers.Add(1)
	s.log.Warn("another voter has applied more of the log, transferring leadership", zap.Uint64("to", m.replica), zap.Duration("lag", s.applyLag()))
	s.leadership.begin(nil, m.replica)
	s.scheduleFlush(ctx)
}
