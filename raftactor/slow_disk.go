package raftactor

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/quorum"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

const (
	// slowDiskHeartbeats is for how many heartbeat intervals a leader's disk must be behind those of a quorum before the leader transfers its leadership. An
	// election takes two writes itself, so one slow write is no reason for it.
	slowDiskHeartbeats = 9
	// rankedHeartbeats is how many heartbeat intervals a write must take before it counts in a group that the hosting ranks. The ranking weighs
	// lesser delays against the way to another leader, but it needs ten seconds, which is too long for a disk that hangs.
	rankedHeartbeats = 3
	// surveyHeartbeats is the time between two surveys of the candidates.
	surveyHeartbeats = 3
)

// slowDisk transfers leadership away from this replica if its disk delays the group. Entries are applied once they are durable here, so such a leader
// answers late or not at all, although the others receive its heartbeats and commit its entries. If all disks are slow, a transfer would not help.
//
// The successor must be able to commit without this replica, so each candidate is asked which voters it exchanges messages with.
type slowDisk struct {
	*groupState
	network    *network
	writes     *logWriter
	leadership *leadership

	behind  uint64                     // in ticks: for how long the others waited for this disk, minus the time in which they did not
	checked uint64                     // in ticks: the last check
	asked   uint64                     // in ticks: when the candidates were last asked
	reached map[uint64]map[uint64]bool // by candidate: the voters that it exchanges messages with
}

func (d *slowDisk) reset() {
	d.behind, d.checked, d.asked, d.reached = 0, d.ticks, 0, nil
}

// check measures how far this disk is behind, and asks the candidates if it is too far.
func (d *slowDisk) check(ctx actor.Context) {
	if !d.isLeader() || d.leadership.transfer != nil {
		d.reset()
		return
	}
	passed, heartbeat := d.ticks-d.checked, uint64(d.cfg.heartbeatTicks())
	d.checked = d.ticks
	if !d.delaysGroup() {
		d.behind -= min(passed, d.behind)
		return
	}
	if d.behind += passed; d.behind < slowDiskHeartbeats*heartbeat || d.ticks < d.asked+surveyHeartbeats*heartbeat {
		return
	}
	d.asked, d.reached = d.ticks, make(map[uint64]map[uint64]bool)
	progress := d.node.Status().Progress
	for _, id := range d.config.Voters() {
		if id != d.cfg.Replica && progress[id].Match > d.storage.Last {
			d.reached[id] = map[uint64]bool{id: true}
			d.sendSurvey(ctx, id, wire.Survey_HOP_TO_CANDIDATE, 0)
		}
	}
}

// delaysGroup reports whether a quorum without this replica has entries on disk that this one has been writing for too long.
func (d *slowDisk) delaysGroup() bool {
	limit := d.cfg.HeartbeatInterval
	if d.ofKind || d.cfg.Group == actors.GroupMeta {
		limit *= rankedHeartbeats
	}
	return len(d.writes.queue) > 0 && d.env.Boot()-d.writes.queue[0].at >= limit && d.node.BasicStatus().GetCommit() > d.storage.Last
}

func (d *slowDisk) sendSurvey(ctx actor.Context, to uint64, hop wire.Survey_Hop, voter uint64) {
	d.network.sendStep(ctx, to, actors.Control, &wire.Step{
		Instance: d.instance, ToInstance: d.peers.Instance(to), Survey: &wire.Survey{Term: d.view.Term, Hop: hop, Voter: voter},
	})
}

// receiveSurvey does the next hop of a survey: from the leader to a candidate, from there to each other voter and back, and then to the leader.
func (d *slowDisk) receiveSurvey(ctx actor.Context, from uint64, s *wire.Survey) {
	if s.GetTerm() != d.view.Term || !d.config.Voter(from) {
		return
	}
	switch s.GetHop() {
	case wire.Survey_HOP_TO_CANDIDATE:
		if from != d.view.Leader {
			return
		}
		for _, id := range d.config.Voters() {
			if id != d.cfg.Replica && id != from {
				d.sendSurvey(ctx, id, wire.Survey_HOP_TO_VOTER, 0)
			}
		}
	case wire.Survey_HOP_TO_VOTER:
		d.sendSurvey(ctx, from, wire.Survey_HOP_TO_CANDIDATE_AGAIN, 0)
	case wire.Survey_HOP_TO_CANDIDATE_AGAIN:
		d.sendSurvey(ctx, d.view.Leader, wire.Survey_HOP_TO_LEADER, from)
	case wire.Survey_HOP_TO_LEADER:
		d.noteReached(from, s.GetVoter())
	}
}

// noteReached notes that a candidate exchanges messages with a voter, and transfers leadership to the first candidate that reaches a quorum without
// this replica.
func (d *slowDisk) noteReached(candidate, voter uint64) {
	reached := d.reached[candidate]
	if reached == nil || voter == d.cfg.Replica || !d.config.Voter(voter) || d.leadership.transfer != nil || !d.isLeader() {
		return
	}
	reached[voter] = true
	if d.node.Status().Config.Voters.VoteResult(reached) != quorum.VoteWon {
		return
	}
	d.meter.Yielded.Add(1)
	d.log.Warn("this disk is slower than those of the others, transferring leadership", zap.Uint64("to", candidate), zap.Duration("behind", time.Duration(d.behind)*d.cfg.tick()))
	d.reset()
	d.leadership.begin(nil, candidate)
}
