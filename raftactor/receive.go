package raftactor

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/outbox"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// receive handles a message of another node, which the connection has identified.
func (g *group) receive(ctx actor.Context, m *actors.Inbound, r request) {
	if m.Peer == nil {
		return
	}
	switch body := m.Message.(type) {
	case *wire.Step:
		g.receiveStep(ctx, m.Peer, body)
	case *consensus.Propose, *consensus.Query, *consensus.ReadIndex, *consensus.OpenSession, *consensus.GetStatus,
		*consensus.TransferLeadership, *consensus.ChangeMembership, *consensus.TakeSnapshot:
		r.message = body
		g.dispatch(ctx, r)
	default:
		g.refuse("type", m.Peer.Replica())
	}
}

func (g *group) receiveStep(ctx actor.Context, peer *actors.PeerInfo, s *wire.Step) {
	if g.phase != running && !g.rebuild.waiting {
		g.meter.Dropped.Add(uint64(len(s.GetMessages())))
		return
	}
	from := peer.Replica()
	if s.GetInstance() == 0 || len(s.GetMessages()) > outbox.MaxMessages {
		g.refuse("shape", from, zap.Uint64("node", peer.NodeID))
		return
	}
	if !g.senders.accepts(peer) && !g.senders.hearsCandidate(peer, s) {
		g.senders.refuseNonMember(ctx, peer, s)
		return
	}
	if g.rebuild.waiting {
		g.receiveDamaged(ctx, peer, s)
		return
	}
	if s.GetRebuild() { // its sender takes no part in the group, and doesn't count as heard
		g.quiescence.unquiesce(ctx, from)
		g.snapshots.renew(ctx, from)
		return
	}
	g.noteInstance(ctx, peer, s.GetInstance())
	g.budget.hear(&g.network, peer, s)
	g.programs.hear(ctx, from, s.GetPrograms())
	if d := s.GetState(); d != nil {
		g.compareState(peer, d)
	}
	g.traces.Receive(ctx.MessageHeader(), s)
	for _, m := range s.GetMessages() {
		if g.phase != running {
			return
		}
		if s.GetToInstance() != g.instance && raft.IsResponseMsg(m.GetType()) {
			g.meter.Stale.Add(1)
			continue
		}
		if g.senders.removed && g.senders.roster.Empty() && (m.GetType() == raftpb.MsgVote || m.GetType() == raftpb.MsgPreVote) {
			g.refuse("removed", from, zap.Uint64("node", peer.NodeID))
			continue
		}
		// The guard compares these with the end of the log, which a message before may have moved.
		if g.view.Dirty && (m.GetType() == raftpb.MsgHeartbeat && m.GetCommit() > g.view.Commit || m.GetType() == raftpb.MsgAppResp) {
			g.handleReady(ctx)
		}
		if reason := g.view.Check(m, from); reason != "" {
			g.refuse(reason, from, zap.Uint64("node", peer.NodeID), zap.Stringer("type", m.GetType()),
				zap.Uint64("term", m.GetTerm()), zap.Uint64("index", m.GetIndex()), zap.Uint64("commit", m.GetCommit()))
			if reason == "beyond_log" && m.GetType() == raftpb.MsgHeartbeat && g.config.Member(from) {
				g.haltWithLostEntries(ctx, m)
			}
			continue
		}
		if g.haltAtConflict(ctx, m) {
			return
		}
		g.quiescence.noteMessage(ctx, from, m)
		g.stepFromPeer(ctx, m)
	}
	switch {
	case s.GetUnquiesce() && g.config.Member(from):
		g.quiescence.unquiesce(ctx, from)
	case s.GetQuiesce() != nil:
		g.quiescence.follow(ctx, from, s, g.isIdle())
	case s.GetSurvey() != nil:
		g.slowDisk.receiveSurvey(ctx, from, s.GetSurvey())
	case s.GetCommitted() != nil:
		g.learnCommit(s.GetCommitted())
	}
	g.scheduleFlush(ctx)
}

// haltWithLostEntries halts a replica that has lost entries which it acknowledged to the leader. It may also have lost a vote, and would vote a second
// time in the same term.
func (g *group) haltWithLostEntries(ctx actor.Context, m *raftpb.Message) {
	g.halt(ctx, fmt.Sprintf("this replica acknowledged entries up to index %d to the leader, and its log ends at index %d: the data directory is older than what it "+
		"acknowledged; remove everything in it but the certificates and start the node again, then it joins as a new replica", m.GetCommit(), g.view.Last))
}

// noteInstance notes which instance of a peer sends. Requests of the instance before it are answered first, so that no answer goes to the wrong one.
func (g *group) noteInstance(ctx actor.Context, peer *actors.PeerInfo, instance uint64) {
	from := peer.Replica()
	if known := g.peers.Instance(from); known != instance {
		if known != 0 {
			g.handleReady(ctx)
		} else if !g.peers.HasInstanceSpace() && !g.config.Member(from) {
			g.peers.Full.Add(1)
			if !g.senders.roster.Empty() {
				return
			}
			g.peers.ForgetUnannounced() // a replica that waits to be added must hear the leader that adds it
		}
		g.peers.SetInstance(from, instance)
		delete(g.probed, from)
	}
	g.peers.Hear(from, peer.NodeID, peer.Address, g.env.Boot())
}

// stepFromPeer gives RawNode a message that the guard accepted.
func (g *group) stepFromPeer(ctx actor.Context, m *raftpb.Message) {
	switch m.GetType() {
	case raftpb.MsgSnap:
		if g.snapshots.receive(ctx, m) {
			g.stepSnapshot(ctx, m)
		}
	case raftpb.MsgReadIndex:
		g.reads.fromPeer(m)
	case raftpb.MsgTimeoutNow:
		g.transferTerm = m.GetTerm() + 1
		g.step(m)
	case raftpb.MsgPreVote:
		g.tellCommit(ctx, m)
		if g.failover.notePreVote(ctx, m) {
			g.step(m)
		}
	case raftpb.MsgPreVoteResp:
		if m.GetReject() || !g.failover.turns.Withdrawn(g.ticks) {
			g.step(m)
		}
	case raftpb.MsgVoteResp:
		if m.GetReject() {
			g.failover.contested = max(g.failover.contested, m.GetTerm())
		}
		g.step(m)
	case raftpb.MsgAppResp:
		if m.GetTerm() == g.view.Term {
			g.appends.Answered(m)
			delete(g.probed, m.GetFrom())
		}
		g.step(m)
	case raftpb.MsgHeartbeatResp:
		g.stepHeartbeatResponse(m)
	case raftpb.MsgApp:
		if !g.acceptsAppend(m) {
			g.meter.Dropped.Add(1) // the leader sends them again
			return
		}
		g.writes.receive(m)
		if !g.view.Dirty && len(m.GetEntries()) == 0 && min(m.GetCommit(), m.GetIndex()) > g.view.Commit {
			g.writes.notice = m.GetIndex()
		}
		g.view.Dirty = true
		g.step(m)
	default:
		g.step(m)
	}
}

// stepHeartbeatResponse makes RawNode repeat its probe if the follower has not answered it yet.
// Only the first repetition is whole, so that a follower which has just returned can compare the
// entries with its own. Further ones would fill the queue of a slow link faster than it drains.
func (g *group) stepHeartbeatResponse(m *raftpb.Message) {
	from := m.GetFrom()
	if m.GetTerm() == g.view.Term {
		g.reads.quorum.note(m)
	}
	g.storage.OneEntry = g.probed[from]
	g.step(m)
	g.storage.OneEntry = false
	if g.view.Role == raft.StateLeader {
		if g.probed == nil {
			g.probed = map[uint64]bool{}
		}
		g.probed[from] = true
	}
}

// acceptsAppend reports whether the replica has room for an append of the leader.
func (g *group) acceptsAppend(m *raftpb.Message) bool {
	// A large snapshot takes long. While it is verified, RawNode would reject the append, and the
	// leader would send another snapshot. While it is installed, all appends would stay in memory.
	if g.snapshots.verifying != nil || g.writes.installing() != 0 {
		return false
	}
	return len(m.GetEntries()) == 0 ||
		!g.diskFull && !g.budget.staysBehind() && !g.snapshots.throttles() && g.budget.account.MayReceive(g.cfg.maxReceivedBytes())
}
