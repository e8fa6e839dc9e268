package raftactor

import (
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
)

// membershipChanges proposes and applies changes of the group's configuration, one at a time.
type membershipChanges struct {
	*groupState
	forwarder *forwarder
	proposals *proposals
	senders   *senders

	requested *requestedChange
	pending   *pendingChange
	barrier   barrier
	handover  *pendingHandover
	grown     bool // replicas were added since the last announce
}

// requestedChange is a valid change that this leader has not proposed yet. It waits until a majority of the voters that would remain have been heard
// since the request. Without such a majority the group could neither commit anything nor undo the change.
type requestedChange struct {
	from     *actor.PID
	number   uint64
	change   *raftpb.ConfChangeV2
	at       time.Duration // on the boot clock
	deadline uint64        // in ticks
}

// pendingChange is the change that this leader has proposed. It is answered when the group is in the new configuration: a joint configuration
// between the old and the new one has been left, and that is durable.
type pendingChange struct {
	from   *actor.PID
	number uint64
	index  uint64 // 0 until it is applied
}

// request starts a change, or forwards it to the leader.
func (mc *membershipChanges) request(ctx actor.Context, r request, m *consensus.ChangeMembership) {
	if !mc.isLeader() {
		mc.forwarder.forward(ctx, r, m.GetForwarded(), &consensus.ChangeMembership{Changes: m.GetChanges(), Forwarded: true, MaxNodes: m.GetMaxNodes()}, nil)
		return
	}
	mc.proposals.number++
	cc, err := mc.config.Change(m.GetChanges(), mc.instance, mc.proposals.number)
	if err != nil {
		mc.fail(ctx, r.from, consensus.CodeInvalid, "%v", err)
		return
	}
	if mc.inProgress() || mc.config.Joint() {
		mc.fail(ctx, r.from, consensus.CodeBusy, "another change of the membership is in progress")
		return
	}
	if before, after := mc.config.CountNodes(m.GetChanges()); after > before && m.GetMaxNodes() > 0 && after > int(m.GetMaxNodes()) {
		mc.fail(ctx, r.from, consensus.CodeInvalid, "%d nodes have a replica, and at most %d may", before, m.GetMaxNodes())
		return
	}
	mc.requested = &requestedChange{
		from: r.from, number: mc.proposals.number, change: cc, at: mc.env.Boot(), deadline: mc.ticks + 2*uint64(mc.cfg.electionTicks()),
	}
	mc.check(ctx)
}

func (mc *membershipChanges) inProgress() bool { return mc.requested != nil || mc.pending != nil }

// check proposes the requested change once enough voters were heard, and refuses it at its deadline. Heartbeats make all voters answer.
func (mc *membershipChanges) check(ctx actor.Context) {
	r := mc.requested
	if r == nil {
		return
	}
	voters, heard := mc.votersAfter(r)
	switch {
	case heard > voters/2:
		mc.requested = nil
		mc.propose(ctx, r)
	case mc.ticks >= r.deadline:
		mc.requested = nil
		mc.fail(ctx, r.from, consensus.CodeBusy, "the leader hears %d of the %d voters that would remain, which is no majority: start the others, or remove them first", heard, voters)
	}
}

func (mc *membershipChanges) propose(ctx actor.Context, r *requestedChange) {
	data, err := proto.Marshal(r.change)
	if err != nil {
		mc.fail(ctx, r.from, consensus.CodeInvalid, "%v", err)
		return
	}
	entry := &raftpb.Entry{Type: raftpb.EntryConfChangeV2.Enum(), Data: data}
	prop := &raftpb.Message{Type: raftpb.MsgProp.Enum(), From: new(mc.cfg.Replica), Entries: []*raftpb.Entry{entry}}
	if err := mc.node.Step(prop); err != nil {
		mc.fail(ctx, r.from, consensus.CodeDropped, "%v", err)
		return
	}
	mc.scheduleFlush(ctx)
	if prop.GetEntries()[0].GetType() != raftpb.EntryConfChangeV2 { // RawNode replaces a change that it refuses by an empty entry
		mc.fail(ctx, r.from, consensus.CodeBusy, "the log may contain a change that is not applied yet: try again")
		return
	}
	mc.pending = &pendingChange{from: r.from, number: r.number}
}

// votersAfter counts the voters after a requested change, and how many of them this leader has heard since the request.
func (mc *membershipChanges) votersAfter(r *requestedChange) (voters, heard int) {
	ids := slices.Clone(mc.config.State.GetVoters())
	for _, c := range r.change.GetChanges() {
		ids = slices.DeleteFunc(ids, func(id uint64) bool { return id == c.GetNodeId() })
		if c.GetType() == raftpb.ConfChangeAddNode {
			ids = append(ids, c.GetNodeId())
		}
	}
	for _, id := range ids {
		if at, ok := mc.peers.LastHeard(id); id == mc.cfg.Replica || ok && at > r.at {
			heard++
		}
	}
	return len(ids), heard
}

// apply makes a committed change effective, unless a snapshot already contains it. The error says why it can't be applied; RawNode would panic at
// it, on every replica.
func (mc *membershipChanges) apply(e *raftpb.Entry) error {
	if e.GetIndex() <= mc.config.Index {
		return nil
	}
	cc, cx, ok := members.DecodeChange(e.GetData())
	if !ok {
		return fmt.Errorf("membership change at index %d is damaged", e.GetIndex())
	}
	if err := members.CheckChange(mc.config.State, cc); err != nil {
		return fmt.Errorf("membership change at index %d can't be applied: %w", e.GetIndex(), err)
	}
	voters, wasJoint := mc.config.Voters(), mc.config.Joint()
	mc.config.Apply(e.GetIndex(), mc.node.ApplyConfChange(cc), cx.GetPeers())
	mc.peers.SetMembers(cx.GetPeers())
	mc.senders.roster.Set(&mc.config)
	mc.grown = mc.grown || len(cx.GetPeers()) > 0
	mc.log.Info("configuration changed", zap.Uint64("index", e.GetIndex()), zap.Uint64s("voters", mc.config.State.GetVoters()),
		zap.Uint64s("outgoing", mc.config.State.GetVotersOutgoing()), zap.Uint64s("learners", mc.config.Learners()))
	if !mc.config.Joint() && (wasJoint || !slices.Equal(voters, mc.config.Voters())) {
		mc.votersChanged()
	}
	if mc.pending != nil && cx.GetOrigin() == mc.instance && cx.GetNumber() == mc.pending.number {
		mc.pending.index = e.GetIndex()
	}
	return nil
}

// announce tells a node without a membership that replicas were added. It would otherwise find out up to a second
// later, and drop a new replica's requests for votes meanwhile.
func (mc *membershipChanges) announce(ctx actor.Context) {
	grown := mc.grown
	mc.grown = false
	if !grown || mc.cfg.Membership != nil {
		return
	}
	if _, runs := ctx.ActorSystem().ProcessRegistry.GetLocal(actors.NameBootstrap); runs {
		ctx.Send(ctx.ActorSystem().NewLocalPID(actors.NameBootstrap), &consensus.MembershipChanged{Index: mc.config.Index})
	}
}

// abandon answers the change in progress: with the code if it had no effect.
func (mc *membershipChanges) abandon(ctx actor.Context, code consensus.Code, why string) {
	mc.barrier = barrier{}
	if mc.requested != nil {
		mc.fail(ctx, mc.requested.from, code, "%s", why)
		mc.requested = nil
	}
	if mc.pending != nil {
		mc.fail(ctx, mc.pending.from, consensus.CodeUnknownOutcome, "%s", why)
		mc.pending = nil
	}
}
