package raftactor

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/raftactor/ticker"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

const (
	// defaultQuiesceAfter is long enough that a group in use doesn't quiesce between two requests.
	defaultQuiesceAfter = time.Second
	// nodeSilenceTimeouts is how many election timeouts a peer's node may be silent before the groups that quiesced with it resume.
	nodeSilenceTimeouts = 2
	// nodeHeartbeats is how many heartbeats of a silent node are missing before that, unless the heartbeat interval is longer.
	nodeHeartbeats = 4
)

// quiescence stops the ticks and heartbeats of a group without work. While groups are quiesced, the timers of their nodes exchange heartbeats for
// all of them, see package ticker.
type quiescence struct {
	*groupState
	network *network
	clock   *raftClock
	reads   *reads

	quiesced   bool
	lastActive uint64 // in ticks
}

// isIdle reports whether the log is committed, durable and applied here up to its end, and no request is in progress.
func (g *group) isIdle() bool {
	return g.phase == running && !g.view.Dirty && !g.node.HasReady() && len(g.writes.queue) == 0 && g.appends.Empty() && len(g.pacer.held) == 0 &&
		g.storage.Last == g.view.Last && g.applied == g.view.Last && g.node.BasicStatus().GetCommit() == g.view.Last &&
		!g.changes.inProgress() && g.changes.handover == nil && g.leadership.transfer == nil && !g.config.Joint() &&
		g.proposals.idle() && g.forwarder.inFlight == 0 && g.reads.idle() && g.snapshots.idle() && !g.writes.commitUnwritten()
}

// due reports whether this replica leads a group that has had no work for long enough.
func (q *quiescence) due() bool {
	return q.cfg.QuiesceAfter >= 0 && q.view.Role == raft.StateLeader && q.ticks >= q.lastActive+uint64(q.cfg.QuiesceAfter/q.cfg.tick())
}

// quiesceGroup quiesces this leader and its followers, if each member has the whole log and was heard since the last quorum check. Because of the
// latter, the first quorum check after the group resumes passes, and the next one has a whole interval to look at.
func (q *quiescence) quiesceGroup(ctx actor.Context) {
	st := q.node.BasicStatus()
	ready := st.RaftState == raft.StateLeader && st.LeadTransferee == raft.None && q.reads.currentTerm
	q.node.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if id != q.cfg.Replica {
			ready = ready && pr.RecentActive && pr.State == tracker.StateReplicate && pr.Match == q.view.Last &&
				q.peers.Instance(id) != 0 && q.peers.Address(id) != ""
		}
	})
	if !ready {
		return
	}
	var others []uint64
	for _, id := range q.config.Members() {
		if id != q.cfg.Replica {
			others = append(others, id)
			q.network.sendHeartbeat(ctx, id, &wire.Step{
				Instance: q.instance, ToInstance: q.peers.Instance(id), Quiesce: &wire.Quiesce{Term: st.GetTerm(), Index: q.view.Last},
			})
		}
	}
	q.quiesce(ctx, others)
}

// follow quiesces a follower with its leader. If it can't, it makes the leader resume.
func (q *quiescence) follow(ctx actor.Context, from uint64, s *wire.Step, idle bool) {
	r := s.GetQuiesce()
	switch {
	case r.GetTerm() != q.view.Term || from != q.view.Leader || s.GetToInstance() != q.instance:
		q.meter.Stale.Add(1)
	case q.cfg.QuiesceAfter < 0 || r.GetIndex() != q.view.Last || q.view.Role != raft.StateFollower || !idle:
		q.sendUnquiesce(ctx, from)
	default:
		q.quiesce(ctx, []uint64{from})
	}
}

// quiesce stops the ticks. From then on the timer watches the nodes of the peers.
func (q *quiescence) quiesce(ctx actor.Context, peers []uint64) {
	q.quiesced = true
	timeout := nodeSilenceTimeouts * q.cfg.ElectionTimeoutMin
	m := &ticker.Quiesce{HeartbeatInterval: max(q.cfg.HeartbeatInterval, timeout/nodeHeartbeats), Timeout: timeout}
	for _, id := range peers {
		m.Peers = append(m.Peers, ticker.Peer{Replica: id, Address: q.peers.Address(id)})
	}
	ctx.Request(q.cfg.Ticks, m)
}

// unquiesce notes activity, and resumes a quiesced group. by is the replica whose message was the reason, or none. A follower that was not resumed
// by its leader tells the leader, which would otherwise stay silent until the follower campaigns.
func (q *quiescence) unquiesce(ctx actor.Context, by uint64) {
	q.lastActive = q.ticks
	if !q.quiesced || q.phase != running {
		return
	}
	q.quiesced = false
	q.clock.Restart()
	q.peers.RestartSilence(q.config.Members(), q.env.Boot())
	ctx.Request(q.cfg.Ticks, &ticker.Register{Interval: q.cfg.tick()})
	if leader := q.view.Leader; leader != raft.None && leader != q.cfg.Replica && leader != by {
		q.sendUnquiesce(ctx, leader)
	}
}

func (q *quiescence) sendUnquiesce(ctx actor.Context, to uint64) {
	q.network.sendStep(ctx, to, actors.Control, &wire.Step{Instance: q.instance, ToInstance: q.peers.Instance(to), Unquiesce: true})
}

// end makes the followers of a quiesced leader resume when the leader stops or starts again. They would not notice it, because its node still sends
// heartbeats.
func (q *quiescence) end(ctx actor.Context) {
	if q.quiesced && q.view.Role == raft.StateLeader {
		for _, id := range q.config.Members() {
			if id != q.cfg.Replica {
				q.sendUnquiesce(ctx, id)
			}
		}
	}
	q.quiesced, q.lastActive = false, 0
}

// peerSilent resumes a group because a peer's node is silent.
func (q *quiescence) peerSilent(ctx actor.Context, peer uint64) {
	if !q.quiesced || q.phase != running {
		return
	}
	leads := q.view.Role == raft.StateLeader
	q.unquiesce(ctx, peer)
	if !leads && peer == q.view.Leader { // it was silent for more than an election timeout
		q.clock.expireElectionTimeout()
		q.scheduleFlush(ctx)
	}
}

// memberChanged resumes a group when the membership declares one of its replicas dead.
func (q *quiescence) memberChanged(ctx actor.Context, m any) {
	e, ok := m.(*membership.Died)
	if !ok || !q.quiesced {
		return
	}
	if directory, ok := actors.IDFromBytes(e.GetMember().GetDirectoryId()); ok && q.config.Member(actors.ReplicaID(directory)) {
		q.unquiesce(ctx, actors.ReplicaID(directory))
	}
}

// noteMessage resumes the group if a peer's message is a sign of work.
func (q *quiescence) noteMessage(ctx actor.Context, from uint64, m *raftpb.Message) {
	// The response to a heartbeat that was sent before the group quiesced may arrive late.
	lateResponse := m.GetType() == raftpb.MsgHeartbeatResp && m.GetTerm() == q.view.Term
	// A follower that heard its leader late asks whether it would get votes, and gets none. On a busy node that happens often.
	ignored := q.view.Role == raft.StateLeader && m.GetType() == raftpb.MsgPreVote && len(m.GetContext()) == 0
	if q.quiesced && !lateResponse || !idleTraffic(m) && !ignored {
		q.unquiesce(ctx, from)
	}
}

// idleTraffic reports whether a message is one that a group without work exchanges.
func idleTraffic(m *raftpb.Message) bool {
	return (m.GetType() == raftpb.MsgHeartbeat || m.GetType() == raftpb.MsgHeartbeatResp) && len(m.GetContext()) == 0
}
