package raftactor

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/elections"
	"github.com/hupe1980/rivven-cluster/raftactor/ticker"
)

// lateHeartbeats is for how many heartbeat intervals a leader may be silent before a follower asks it whether it still leads. If its process has exited, its
// machine refuses the question, and the remote reports that.
const lateHeartbeats = 2

// failover elects a leader without waiting for an election timeout, if the leader's process has exited or the group is new.
//
// The report that a process has exited may be wrong, so the leader is asked first. If it answers, nothing happens. If the question can't be delivered, the followers
// forget the leader, because they would refuse their votes otherwise, and campaign.
type failover struct {
	*groupState
	network    *network
	quiescence *quiescence
	clock      *raftClock

	askAt     time.Duration   // until then, the last question to the leader is not repeated
	contested uint64          // the last term in which a voter has refused this replica its vote
	exited    uint64          // the leader whose process has exited, as the remote says; raft.None: no report
	checkAt   uint64          // in ticks: the earliest time at which a late leader is asked
	preVote   *raftpb.Message // the last request for a pre-vote that RawNode ignored, because it follows a leader
	turns     elections.Turns
}

// leaderChecked is the answer of a leader to the question whether it still leads. Local message to the group itself.
type leaderChecked struct {
	instance, term, leader uint64
	askAt                  time.Duration // identifies the question
	leads                  bool
	unreachable            bool // the question could not be delivered
	removed                bool // the leader's configuration lacks this replica
}

func (f *failover) reset() {
	*f = failover{groupState: f.groupState, network: f.network, quiescence: f.quiescence, clock: f.clock}
}

// follows returns the leader that this replica follows, or raft.None.
func (f *failover) follows() uint64 {
	if st := f.node.BasicStatus(); st.RaftState == raft.StateFollower {
		return st.Lead
	}
	return raft.None
}

// peerExited handles the report that the process of a peer has exited.
func (f *failover) peerExited(ctx actor.Context, replica uint64) {
	if f.phase == running && replica != raft.None && replica == f.follows() {
		f.exited = replica
		f.checkLeader(ctx)
	}
}

// checkLeader asks the leader whether it still leads. It may ask again soon, because the leader may exit after a question has
// reached it. But each question waits for an election timeout, since the leader may be far away.
func (f *failover) checkLeader(ctx actor.Context) {
	leader := f.follows()
	if f.env.Boot() < f.askAt || leader == raft.None {
		return
	}
	pid := f.pid(leader, actors.RaftName(f.cfg.Group))
	if pid == nil {
		return
	}
	f.askAt = f.env.Boot() + lateHeartbeats*f.cfg.HeartbeatInterval
	checked := &leaderChecked{instance: f.instance, term: f.view.Term, leader: leader, askAt: f.askAt}
	actors.AskClass(actors.Control, ctx, pid, &consensus.GetStatus{}, f.cfg.ElectionTimeoutMin, func(res any, err error) {
		status, answered := res.(*consensus.Status)
		checked.leads = answered && status.GetRole() == consensus.RoleLeader
		checked.removed = checked.leads && !slices.ContainsFunc(slices.Concat(status.GetVoters(), status.GetLearners()), func(p *consensus.Peer) bool {
			return p.GetReplica() == f.cfg.Replica
		})
		checked.unreachable = errors.Is(err, actors.ErrDeadLetter) || answered && !checked.leads // a later process of its node answers
		ctx.Send(ctx.Self(), checked)
	})
}

// leaderChecked handles the leader's answer. Without a report that its process has exited, an unreachable leader is left to the election timeout.
func (f *failover) leaderChecked(ctx actor.Context, m *leaderChecked) {
	if m.instance != f.instance || f.phase != running {
		return
	}
	if m.askAt == f.askAt {
		f.askAt = 0
	} else if m.term != f.view.Term {
		return // what this replica has heard since is about another leader
	}
	switch {
	case m.removed && m.leader == f.follows():
		// Its leader sends it nothing, and a learner has no election timeout: without this it would follow the leader for ever.
		f.forgetLeader(ctx, "this replica was removed from the group, and has no leader")
	case m.term != f.view.Term || m.leader != f.follows() || m.leads:
		f.exited, f.preVote = raft.None, nil
	case m.unreachable && f.exited == m.leader:
		f.replaceLeader(ctx)
	}
}

// forgetLeader makes RawNode follow no leader, and logs why. It reports whether that succeeded.
func (f *failover) forgetLeader(ctx actor.Context, why string) bool {
	leader := zap.Uint64("leader", f.peer(f.follows()).GetNodeId())
	f.exited, f.preVote = raft.None, nil
	f.log.Info(why, leader, zap.Uint64("term", f.view.Term))
	err := f.node.ForgetLeader()
	if err != nil {
		f.log.Warn("the leader can't be forgotten, waiting for the election timeout", leader, zap.Error(err))
	}
	f.scheduleFlush(ctx)
	return err == nil
}

// replaceLeader lets this replica grant votes at once, and campaign unless another voter does.
func (f *failover) replaceLeader(ctx actor.Context) {
	exited, preVote := f.exited, f.preVote
	f.meter.Exits.Add(1)
	f.quiescence.unquiesce(ctx, exited)
	if !f.forgetLeader(ctx, "the leader's process has exited, electing another one") {
		return
	}
	ctx.Request(f.cfg.Ticks, &ticker.Register{Interval: f.cfg.tick()}) // groups with a leader get fewer ticks
	f.clock.advance(f.env.Boot())
	f.planCampaign(exited)
	if preVote != nil && preVote.GetTerm() == f.view.Term+1 && f.meetCandidate(preVote) {
		f.step(preVote)
	}
	f.campaignInTurn(ctx)
}

// notePreVote handles the campaign of another voter, and reports whether RawNode may see the request. While this replica follows a leader, RawNode ignores it: the request
// is kept, and the leader is checked.
func (f *failover) notePreVote(ctx actor.Context, m *raftpb.Message) bool {
	if f.follows() != raft.None && m.GetTerm() == f.view.Term+1 {
		f.preVote = m
		f.checkLeader(ctx)
		return true
	}
	return f.meetCandidate(m)
}

func (f *failover) meetCandidate(m *raftpb.Message) bool {
	return f.turns.Meet(f.ticks, m.GetFrom(), cmp.Compare(m.GetIndex(), f.view.Last))
}

// checkLateLeader asks a leader that is late. With several active groups, their messages to the node have the same effect.
func (f *failover) checkLateLeader(ctx actor.Context) {
	if leader := f.view.Leader; f.ticks >= f.checkAt && f.view.Role == raft.StateFollower && leader != raft.None && !f.network.coalesce &&
		f.network.silence(leader) > lateHeartbeats*f.cfg.HeartbeatInterval {
		f.checkAt = f.ticks + uint64(f.cfg.heartbeatTicks())
		f.checkLeader(ctx)
	}
}

// forgetSilentLeader does for a replica that doesn't campaign, such as a learner, what the election timeout does for the others. Without it the replica would name a leader
// that it no longer hears, and send its requests there.
func (f *failover) forgetSilentLeader(ctx actor.Context) {
	leader := f.view.Leader
	if leader == raft.None || f.network.silence(leader) <= 2*f.cfg.ElectionTimeoutMin || leader != f.follows() {
		return
	}
	if !f.canCampaign() || !slices.Contains(f.config.Voters(), f.cfg.Replica) {
		f.forgetLeader(ctx, "the leader is silent")
	}
}

// planCampaign schedules this voter's campaigns. exited is the leader whose process has exited, or raft.None.
func (f *failover) planCampaign(exited uint64) {
	voters := elections.Voters{Group: f.cfg.Group, IDs: f.config.Voters(), Self: f.cfg.Replica, Exited: exited}
	if exited == raft.None {
		voters.First = f.cfg.FirstLeader
	}
	f.turns.Plan(voters, f.ticks, f.cfg.heartbeatTicks(), f.cfg.electionTicks(), f.view.Term)
}

// campaignInTurn requests pre-votes if this voter's turn has come.
func (f *failover) campaignInTurn(ctx actor.Context) {
	st := f.node.BasicStatus()
	if !f.turns.Due(f.ticks, st.GetTerm(), st.Lead != raft.None) || !f.canCampaign() {
		return
	}
	// Another campaign would discard the votes that are on their way. It helps only if the votes may be split.
	if st.RaftState == raft.StateCandidate && f.contested != st.GetTerm() {
		return
	}
	if err := f.node.Campaign(); err != nil {
		f.log.Warn("can't campaign at once, waiting for the election timeout", zap.Error(err))
	}
	f.scheduleFlush(ctx)
}
