package raftactor

import (
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/backups/logretention"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/guard"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/meters"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/peers"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/rawnode"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/traces"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// phase is the phase of a replica's lifecycle.
type phase uint8

const (
	opening  phase = iota // the log store is asked for the state of the log
	creating              // the other initial voters are asked for the group, or its initial state is being written
	running
	halted // a command can't be applied, the log store failed, or the data is damaged or in conflict
)

// groupState is the state that all parts of a group share. Each part embeds a pointer to it, and has a field for each other part that it uses.
type groupState struct {
	cfg Config
	env actors.Env
	low *lowered.Limits
	log *zap.Logger
	// routine is the level for events that every replica has. The groups of a kind are too many to log them as information.
	routine zapcore.Level
	meter   *meters.Meters
	events  *subscribers
	traces  *traces.Recorder

	phase  phase
	reason string // why it halted
	// instance is a random number for the time from one Open of the log to the next. Answers to an earlier instance are dropped.
	instance uint64
	ticks    uint64 // since the actor started

	node    *raft.RawNode
	storage *rawnode.Storage
	view    guard.View
	lead    knownLeader
	config  members.Configuration
	peers   peers.Table

	digests   peers.Digests
	termStart uint64 // on a leader, the index of the first entry of its term
	// transferTerm is the term that the last order to campaign begins, which this replica has sent or received.
	transferTerm uint64

	probed map[uint64]bool // followers that have answered a heartbeat, and no append since

	ofKind      bool               // the group is a partition
	checkpoints *checkpoint.Handle // nil unless its state may be on disk
	retention   *logretention.Logs // nil outside of a node

	applier *actor.PID // the state machine's actor
	// applying is the highest index that was given to the applier, applied the highest whose result came back.
	applying, applied uint64
	loading           bool // the applier has not restored the state that this instance began with
	backlog           backlog
	neededUntil       uint64 // in ticks; see canCampaign

	budget   accounting
	diskFull bool // no entries are accepted and no votes requested until a snapshot has freed space
	// lacksSpace is what users are told. diskFull ends before each new attempt, but this lasts until one has succeeded.
	lacksSpace bool

	mailbox   actor.Mailbox
	receiving bool // Receive handles a message
	flushDue  bool
	flushSent bool // a flush is in the mailbox
}

// knownLeader is the leader that was last published.
type knownLeader struct{ term, leader uint64 }

// flush makes the group handle Ready, once for all messages that were queued before it.
type flush struct{}

// scheduleFlush makes the group handle Ready after the messages that are in its mailbox.
func (r *groupState) scheduleFlush(ctx actor.Context) {
	if r.flushDue = true; !r.receiving { // in the callback of a request
		r.sendFlush(ctx)
	}
}

func (r *groupState) sendFlush(ctx actor.Context) {
	if !r.flushSent {
		r.flushSent = true
		ctx.Send(ctx.Self(), &flush{})
	}
}

func (r *groupState) reply(ctx actor.Context, to *actor.PID, msg any) {
	switch {
	case to == nil:
	case to.RequestId != 0 && to.Address == ctx.Self().Address:
		ctx.Send(to, msg) // such a PID mostly knows its process, which saves a lookup
	default:
		actors.Send(actors.Default, ctx, to, msg)
	}
}

// fail answers a request with an error, which names the leader if one is known, and a full disk if that may be the cause.
func (r *groupState) fail(ctx actor.Context, to *actor.PID, code consensus.Code, format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	if r.lacksSpace && code != consensus.CodeInvalid && code != consensus.CodeTooLarge {
		message += fmt.Sprintf("; the disk of node %d is full", r.cfg.NodeID)
	}
	r.reply(ctx, to, consensus.NewFailed(code, message, r.leaderPeer()))
}

// refuse counts a message of a peer that the guard refused, and logs it at most once a second for each reason.
func (r *groupState) refuse(reason string, from uint64, fields ...zap.Field) {
	if r.meter.Refuse(reason, r.env.Boot()) {
		r.log.Warn("message of a peer refused", append([]zap.Field{zap.String("reason", reason), zap.Uint64("from", from)}, fields...)...)
	}
}

// compareState compares the state of a member with that of this replica.
func (r *groupState) compareState(peer *actors.PeerInfo, theirs *wire.StateDigest) {
	differs, first := r.digests.Compare(peer.Replica(), peer.NodeID, theirs.GetIndex(), theirs.GetDigest())
	if differs {
		r.meter.Differing.Add(1)
	}
	if first {
		r.log.Error("the state differs from another replica's", zap.Uint64("replica", peer.Replica()), zap.Uint64("node", peer.NodeID), zap.Uint64("index", theirs.GetIndex()))
	}
}

// step gives RawNode a message of its own, or one that the guard accepted.
func (r *groupState) step(m *raftpb.Message) {
	if err := r.node.Step(m); err != nil {
		r.log.Debug("step failed", zap.Stringer("type", m.GetType()), zap.Uint64("from", m.GetFrom()), zap.Error(err))
	}
}

// proposeEmpty appends an entry without effect to a leader's log, and reports whether it could.
func (r *groupState) proposeEmpty(ctx actor.Context) bool {
	if !r.isLeader() || r.node.Propose(nil) != nil {
		return false
	}
	r.scheduleFlush(ctx)
	return true
}

// isLeader asks RawNode, because the view may be one message behind.
func (r *groupState) isLeader() bool { return r.node.BasicStatus().RaftState == raft.StateLeader }

// leaderPeer describes the leader, nil if none is known.
func (r *groupState) leaderPeer() *consensus.Peer {
	if r.lead.leader == raft.None {
		return nil
	}
	return r.peer(r.lead.leader)
}

func (r *groupState) leaderChanged() *consensus.LeaderChanged {
	return &consensus.LeaderChanged{Group: r.cfg.Group, Term: r.lead.term, Leader: r.leaderPeer(), Transferred: r.lead.term != 0 && r.lead.term == r.transferTerm}
}

// peer describes a replica with its current address.
func (r *groupState) peer(replica uint64) *consensus.Peer {
	p := &consensus.Peer{NodeId: r.peers.Node(replica), Replica: replica, Address: r.peers.Address(replica)}
	if known := r.config.Peer(replica); known != nil {
		p.NodeId = known.GetNodeId()
		if p.Address == "" {
			p.Address = known.GetAddress()
		}
	}
	if replica == r.cfg.Replica {
		p.NodeId = r.cfg.NodeID
	}
	return p
}

// describe describes replicas, in ascending order of their ids.
func (r *groupState) describe(ids []uint64) []*consensus.Peer {
	sorted := slices.Sorted(slices.Values(ids))
	out := make([]*consensus.Peer, 0, len(sorted))
	for _, id := range sorted {
		out = append(out, r.peer(id))
	}
	return out
}

// pid returns an actor on a replica's node, nil if its address is unknown.
func (r *groupState) pid(replica uint64, name string) *actor.PID {
	address := r.peers.Address(replica)
	if address == "" {
		return nil
	}
	return actor.NewPID(address, name)
}

// snapshotIndex is the index of the snapshot that the log starts at, 0 if there is none.
func (r *groupState) snapshotIndex() uint64 {
	if r.storage == nil || r.storage.Ref == nil {
		return 0
	}
	return r.storage.Ref.Index
}
