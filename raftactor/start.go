package raftactor

import (
	"errors"
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/backups/logretention"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/internal/text/groupname"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/guard"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/meters"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/peers"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/rawnode"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/traces"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/raftactor/ticker"
)

func (g *group) start(ctx actor.Context) {
	s := actors.Of(ctx)
	g.retention = logretention.Of(ctx.ActorSystem())
	g.env, g.low, g.mailbox = s.Env(), lowered.Of(s.ActorSystem), actors.MailboxOf(ctx)
	g.log = s.Log().Named("raft").With(zap.String("group", g.cfg.Group))
	if _, g.ofKind = groupname.Parse(g.cfg.Group); g.ofKind {
		g.routine = zap.DebugLevel
	}
	g.meter = meters.New(s.Metrics(), g.cfg.Group)
	g.traces = traces.NewRecorder(g.cfg.Group, g.env.Now, s.Tracer())
	g.peers.Full = g.meter.RoutesFull
	g.random = g.env.Rand("raft/" + g.cfg.Group)
	if g.cfg.Ticks == nil {
		g.cfg.Ticks = ctx.ActorSystem().NewLocalPID(actors.NameTicks)
	}
	if g.cfg.Membership != nil {
		nodeview.FollowAddresses(ctx, g.cfg.Membership)
	}
	machine := g.cfg.Machine()
	g.proposals.checker, _ = machine.(consensus.Checker)
	g.writes.portions.machine, _ = machine.(stored.Expander)
	g.programs.start(ctx, machine)
	g.budget.start(ctx, &g.groupState, machine)
	g.applier = applier.Spawn(ctx, g.cfg.Group, g.cfg.Store.Files, g.cfg.Store.Reader, g.cfg.Machine, g.meter.Evicted)
	g.open(ctx)
}

// open asks the log store for the state of the log. The answer comes after all writes of an earlier instance, so no outdated vote can be read.
func (g *group) open(ctx actor.Context) {
	g.reset(ctx)
	ctx.Request(g.cfg.Store.Writer, &logstore.Open{Group: g.cfg.Group})
}

// reset forgets everything that is not durable and begins a new instance.
func (g *group) reset(ctx actor.Context) {
	g.quiescence.end(ctx)
	g.leadership.publishNoLeader(ctx)
	g.instance = g.random.Uint64() | 1
	g.phase = opening
	g.node, g.storage = nil, nil
	g.view = guard.View{Self: g.cfg.Replica}
	g.traces.Reset(g.instance)
	g.meter.CommitTime.Cancel()
	g.meter.ApplyTime.Cancel()
	g.writes.reset()
	g.pacer.reset()
	g.backlog = backlog{}
	g.appends.Reset(g.cfg.appendLimits())
	g.proposals.reset()
	g.forwarder.reset()
	g.reads.reset()
	g.snapshots.reset()
	g.failover.reset()
	g.peers.Reset()
}

// handleDeadLetter handles a request that found no actor: one of this node is not running yet, or no longer.
func (g *group) handleDeadLetter(ctx actor.Context, target *actor.PID) {
	switch {
	case target == nil || g.phase == halted:
	case target.Id == g.cfg.Store.Writer.Id && g.phase == running:
		g.storeFailed(ctx, logstore.ErrInterrupted)
	case target.Id == g.cfg.Store.Writer.Id:
		g.phase = opening
		g.env.After(reopenAfter, ctx.Self(), &reopen{instance: g.instance})
	case target.Id == g.cfg.Store.Snapshots.Id && g.phase == running:
		g.snapshots.storeMissing(ctx)
	case target.Id == g.cfg.Ticks.Id && g.phase == running:
		g.quiescence.quiesced, g.quiescence.lastActive = false, g.ticks
		g.env.After(reopenAfter, g.cfg.Ticks, &actor.MessageEnvelope{Message: &ticker.Register{Interval: g.cfg.tick()}, Sender: ctx.Self()})
	}
}

func (g *group) opened(ctx actor.Context, m *logstore.Opened) {
	switch {
	case g.phase != opening:
	case m.Err != nil:
		g.storeFailed(ctx, m.Err)
	case m.State.Snapshot == nil && m.State.LastIndex == 0:
		g.openedEmpty(ctx, withoutStaleMark(m.State))
	default:
		g.run(ctx, m.State)
	}
}

// The log of a new group ends with a snapshot of a new state machine. See members.InitialWrite.
const initialIndex, initialTerm = 1, 1

// run starts RawNode from what is durable. The configuration and the applied index are those of the snapshot. RawNode hands out the committed
// entries after it again, and the state machine starts from the same snapshot.
func (g *group) run(ctx actor.Context, state logstore.GroupState) {
	if writing, err := g.openCheckpoints(ctx, state); writing || err != nil {
		if errors.Is(err, checkpoint.ErrPostponed) {
			g.waitOut(ctx, err)
		} else if err != nil {
			g.halt(ctx, err.Error())
		}
		return
	}
	ref := g.snapshots.startFrom(state)
	g.storage = rawnode.NewStorage(g.cfg.Group, g.cfg.Store.Reader, state, ref)
	if err := g.config.Reset(ref); err != nil {
		g.halt(ctx, fmt.Sprintf("snapshot at index %d: %v", ref.Index, err))
		return
	}
	unreadable := g.senders.reset(g.storage) // a damaged replica needs the rest to be rebuilt
	g.senders.roster.Set(&g.config)
	g.senders.roster.Confirm(g.confirmedMembers)
	g.peers.SetMembers(g.config.Peers())
	node, err := raft.NewRawNode(g.cfg.raftConfig(g.storage, ref.Index, rawnode.NewLogger(g.log)))
	if err != nil {
		g.halt(ctx, err.Error())
		return
	}
	g.node, g.phase = node, running
	g.applying, g.applied = ref.Index, ref.Index
	g.digests = peers.Digests{}
	g.budget.snapshotChanged(ref, 0)
	g.budget.recount(0)
	g.view.Last, g.writes.hard = g.storage.Last, state.HardState
	g.writes.durableCommit = g.storage.Hard.GetCommit()
	g.observe()
	if state.HardState.GetVote() == conflictVote {
		g.haltInConflict(ctx)
		return
	}
	if unreadable != nil {
		g.haltOrRebuild(ctx, fmt.Sprintf("membership changes in the log: %v", unreadable), unreadable)
		return
	}
	g.log.Log(g.routine, "replica running", zap.Uint64("replica", g.cfg.Replica), zap.Uint64("term", g.view.Term), zap.Uint64("commit", g.view.Commit),
		zap.Uint64("last", g.view.Last), zap.Uint64("snapshot", ref.Index), zap.Uint64s("voters", g.config.State.GetVoters()))

	g.loading = true
	ctx.Send(g.applier, &applier.Begin{Instance: g.instance, Ref: ref, Checkpoints: g.checkpoints})
	if ref.IsCheckpoint() { // a crash may have left the files before it
		ctx.Send(g.cfg.Store.Snapshots, &snapshots.Prune{Ref: *ref})
	}
	ctx.Request(g.cfg.Ticks, &ticker.Register{Interval: g.cfg.tick()})
	isNew := g.view.Last == initialIndex && g.view.Term == initialTerm
	if len(g.config.Voters()) == 1 || isNew && (g.cfg.FirstLeader == 0 || g.cfg.FirstLeader == g.cfg.Replica) {
		g.failover.planCampaign(raft.None) // no leader can be disturbed
		g.failover.campaignInTurn(ctx)
	}
	early := g.waitingForStart
	g.waitingForStart = nil
	for _, r := range early {
		g.dispatch(ctx, r)
	}
	g.scheduleFlush(ctx)
}

// A group must be created only once. Two logs that begin at the same index with different members would be two groups of the same name, each with
// a leader of its own.

// openedEmpty decides what to do with an empty log. An initial voter (see Config.Peers) creates the group, unless its replica was removed from the group, or
// another initial voter knows the group without this replica. In these cases it waits until a leader adds it, like any other replica.
func (g *group) openedEmpty(ctx actor.Context, state logstore.GroupState) {
	switch {
	case !slices.ContainsFunc(g.cfg.Peers, func(p Peer) bool { return p.Replica == g.cfg.Replica }):
		g.run(ctx, state)
	case state.HardState != nil: // a removed replica leaves its term and vote in the store
		g.waitToBeAdded(ctx, state, "this replica was removed from the group")
	default:
		g.askInitialVoters(ctx, state)
	}
}

// askInitialVoters asks the other initial voters whether they know the group. It decides when all have answered, or after two election timeouts: if those
// that answer don't know the group, either a majority of the initial voters is about to create it, or it gets no leader.
func (g *group) askInitialVoters(ctx actor.Context, state logstore.GroupState) {
	g.phase = creating
	instance, waiting, exists := g.instance, 0, false
	decide := func() {
		if exists {
			g.haltOnDamage(ctx, func() { g.waitToBeAdded(ctx, state, "the group exists without this replica") })
			return
		}
		ctx.Request(g.cfg.Store.Writer, &logstore.Write{GroupWrite: members.InitialWrite(g.cfg.Group, g.cfg.Peers), Token: g.writes.nextToken()})
	}
	for _, p := range g.cfg.Peers {
		if p.Replica == g.cfg.Replica {
			continue
		}
		waiting++
		pid := actor.NewPID(p.Address, actors.RaftName(g.cfg.Group))
		actors.AskClass(actors.Default, ctx, pid, &consensus.GetStatus{}, 2*g.cfg.ElectionTimeoutMin, func(res any, _ error) {
			if g.instance != instance || g.phase != creating {
				return
			}
			s, _ := res.(*consensus.Status)
			exists = exists || existsWithout(s, g.cfg.Replica)
			if waiting--; waiting == 0 {
				decide()
			}
		})
	}
	if waiting == 0 {
		decide()
	}
}

// existsWithout reports whether the configuration that a replica knows has members, and the given replica is not one of them.
func existsWithout(s *consensus.Status, replica uint64) bool {
	members := append(s.GetVoters(), s.GetLearners()...)
	return len(members) > 0 && !slices.ContainsFunc(members, func(p *consensus.Peer) bool { return p.GetReplica() == replica })
}

func (g *group) waitToBeAdded(ctx actor.Context, state logstore.GroupState, why string) {
	g.log.Warn("the group is not created again, this replica waits until its leader adds it", zap.String("reason", why))
	g.notMember = why + ": it waits until the leader adds it (consensus.ChangeMembership, or rivven-node raft add-learner)"
	g.run(ctx, state)
}

// created opens the group once its initial state is durable.
func (g *group) created(ctx actor.Context, m *logstore.Written) {
	if m.Token != g.writes.lastToken {
		return
	}
	if m.Err != nil {
		g.storeFailed(ctx, m.Err)
		return
	}
	g.open(ctx)
}

// fallback is an earlier snapshot that a group starts from, because the file of the one that its log starts at can't be read. The entries after the
// earlier one lead to the same state.
type fallback struct {
	damaged uint64 // index
	base    *logstore.SnapshotRef
}

// fallBack starts the group again from an earlier snapshot.
func (g *group) fallBack(ctx actor.Context, m *applier.Unreadable) {
	g.meter.FellBack.Add(1)
	g.log.Warn("snapshot can't be read, falling back to an earlier one and the log", zap.Uint64("index", m.Ref.Index), zap.Uint64("earlier", m.Earlier.Index), zap.Error(m.Err))
	g.snapshots.fallback = &fallback{damaged: m.Ref.Index, base: m.Earlier}
	g.open(ctx)
}

// startFrom returns the snapshot that the state machine starts from.
func (s *snapshotter) startFrom(state logstore.GroupState) *logstore.SnapshotRef {
	if state.Snapshot == nil {
		return &logstore.SnapshotRef{Group: s.cfg.Group}
	}
	if f := s.fallback; f != nil && f.damaged == state.Snapshot.Index {
		return f.base
	}
	s.fallback = nil
	return state.Snapshot
}
