package raftactor

import (
	"maps"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

const subscribersMax = 1024

// subscribers receive events in order, until they stop. They outlive a restart of the group's actor.
type subscribers struct {
	pids    []*actor.PID
	ofState []*actor.PID // those that also receive the changes of the state
	// asksFirst is nil, or the subscriber that has sent handover.AskFirst.
	asksFirst *actor.PID
}

// subscribe answers with the applied index, after which events begin, and with the current leader.
func (g *group) subscribe(ctx actor.Context, subscriber *actor.PID, m *consensus.Subscribe) {
	if subscriber == nil {
		return
	}
	if len(g.events.pids) >= subscribersMax {
		g.meter.Busy.Add(1)
		g.fail(ctx, subscriber, consensus.CodeBusy, "there are %d subscribers, which is the limit", subscribersMax)
		return
	}
	g.events.remove(subscriber)
	g.events.pids = append(g.events.pids, subscriber)
	if !m.GetLeaderOnly() {
		g.events.ofState = append(g.events.ofState, subscriber)
	}
	ctx.Watch(subscriber)
	ctx.Send(subscriber, &consensus.Subscribed{Applied: g.applied, Self: g.peer(g.cfg.Replica)})
	ctx.Send(subscriber, g.leaderChanged())
}

// publish publishes a change of the state.
func (s *subscribers) publish(ctx actor.Context, event any) {
	for _, pid := range s.ofState {
		ctx.Send(pid, event)
	}
}

// publishLeader also publishes on the system's event stream, for those who follow all groups of a node.
func (s *subscribers) publishLeader(ctx actor.Context, event *consensus.LeaderChanged) {
	ctx.ActorSystem().EventStream.Publish(event) // first, so that a subscriber finds the new leader in raftnode's WatchLeader
	for _, pid := range s.pids {
		ctx.Send(pid, event)
	}
}

func (s *subscribers) onStopped(who *actor.PID) {
	s.remove(who)
	if who.GetId() == s.asksFirst.GetId() {
		s.asksFirst = nil
	}
}

func (s *subscribers) remove(subscriber *actor.PID) {
	same := func(pid *actor.PID) bool { return pid.Id == subscriber.Id && pid.Address == subscriber.Address }
	s.pids, s.ofState = slices.DeleteFunc(s.pids, same), slices.DeleteFunc(s.ofState, same)
}

var roles = map[raft.StateType]consensus.Role{
	raft.StateFollower:     consensus.RoleFollower,
	raft.StatePreCandidate: consensus.RolePreCandidate,
	raft.StateCandidate:    consensus.RoleCandidate,
	raft.StateLeader:       consensus.RoleLeader,
}

// status describes this replica for operators. Before the first start of RawNode it contains little.
func (g *group) status(m *consensus.GetStatus) *consensus.Status {
	s := &consensus.Status{Group: g.cfg.Group, Self: g.peer(g.cfg.Replica), Halted: strings.ToValidUTF8(g.reason, "?"), NowMs: g.env.Now().UnixMilli()}
	s.Conflict, s.Damaged = g.conflict.found, g.rebuild.waiting
	s.DiskFull = g.lacksSpace
	if g.shortage != "" && g.phase != halted {
		s.Problems = append(s.Problems, g.shortage)
	}
	if g.node == nil {
		return s
	}
	st := g.node.Status()
	s.Quiesced = g.quiescence.quiesced
	s.EntryTerm = g.committedTerm(m.GetEntryIndex())
	s.MembershipPending = g.membershipPending()
	s.Loading = g.loading && g.phase == running
	s.ApplyLagMs = g.applyLag().Milliseconds()
	s.Role, s.Term, s.Commit, s.Applied = roles[st.RaftState], st.GetTerm(), st.GetCommit(), g.applied
	if g.config.Learner(g.cfg.Replica) {
		s.Role = consensus.RoleLearner
	}
	if st.Lead != raft.None {
		s.Leader = g.peer(st.Lead)
	}
	s.FirstIndex, s.LastIndex, s.SnapshotIndex = g.storage.First, g.view.Last, g.snapshotIndex()
	g.addDiskStatus(s)
	s.Voters, s.Learners = g.describe(g.config.Voters()), g.describe(g.config.Learners())
	if g.config.Joint() {
		s.IncomingVoters = slices.Clone(g.config.State.GetVoters())
		s.OutgoingVoters = slices.Clone(g.config.State.GetVotersOutgoing())
	}
	for _, id := range slices.Sorted(maps.Keys(st.Progress)) {
		pr := st.Progress[id]
		s.Progress = append(s.Progress, &consensus.Progress{
			Peer: g.peer(id), Match: pr.Match, Next: pr.Next, Learner: pr.IsLearner,
			RecentActive: pr.RecentActive || id == g.cfg.Replica, Snapshotting: pr.State == tracker.StateSnapshot,
			LagEntries: g.view.Last - min(pr.Match, g.view.Last), LagMs: g.writes.appended.Of(pr.Match, g.view.Last, g.env.Boot()).Milliseconds(),
			SilentMs: g.network.silence(id).Milliseconds(), SnapshotPercent: g.snapshots.sends.Percent(id),
		})
	}
	if g.notMember != "" && g.senders.roster.Empty() {
		s.Problems = append(s.Problems, g.notMember)
	}
	if g.isRemoved() {
		s.Problems = append(s.Problems, removedProblem)
	}
	if problem := g.senders.mustRejoin(); problem != "" {
		s.Problems = append(s.Problems, problem)
	}
	s.Problems = append(s.Problems, g.digests.Problems(g.config.Member)...)
	if g.phase == halted {
		s.Role, s.Leader, s.Progress, s.ApplyLagMs = consensus.RoleUnspecified, nil, nil, 0
	}
	return s
}

func (g *group) addDiskStatus(s *consensus.Status) {
	s.SnapshotAgeMs = -1
	if g.snapshotIndex() < g.snapshots.failed {
		s.SnapshotError = strings.ToValidUTF8(g.snapshots.failure, "?")
	}
	if ref := g.storage.Ref; ref != nil {
		s.SnapshotBytes = ref.Size
	}
	if g.snapshots.last > 0 {
		s.SnapshotAgeMs = (g.env.Boot() - g.snapshots.last).Milliseconds()
	}
	if sized, ok := g.cfg.Store.Reader.(logstore.Sized); ok {
		s.LogBytes = sized.LogBytes(g.cfg.Group)
	}
	if disk, ok := g.cfg.Store.Reader.(logstore.OnDisk); ok {
		if free, known := disk.FreeBytes(); known {
			s.DiskFreeBytes = &free
		}
	}
	if store := checkpoint.Of(g.cfg.Store.Files); store != nil && !g.ofKind {
		if free, known := store.Free(); known {
			s.StateDiskFreeBytes = &free
		}
	}
	if len(g.writes.queue) > 0 {
		s.WriteMs = (g.env.Boot() - g.writes.queue[0].at).Milliseconds()
	}
}
