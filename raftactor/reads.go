package raftactor

import (
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/answers"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/readindex"
)

const (
	earlyPeerReadsMax = 64   // read indexes of peers that wait for the first commit in the term
	peerReadsMax      = 1024 // read indexes of peers that wait for a quorum

	readRetryHeartbeats = 3 // heartbeat intervals after which a read index is requested again
)

// reads serves linearizable reads. Those of this node's clients wait in queue. If this replica leads, it also gives the requests of followers to RawNode.
type reads struct {
	*groupState
	queue readindex.Queue[applier.Query] // without a Query, only the index is wanted

	quorum         readQuorum
	leading        bool
	currentTerm    bool              // this leader has committed an entry of its term, so its commit index is up to date
	earlyPeerReads []*raftpb.Message // of followers, until then
	peerReads      int               // read indexes of followers that RawNode is confirming
	unanswered     []*actor.PID      // the clients whose queries the state machine has, in order; outlives an instance
}

func (rs *reads) reset() {
	*rs = reads{groupState: rs.groupState, unanswered: rs.unanswered}
	rs.queue.Reset(rs.instance)
}

// idle reports whether no read waits, of this replica or of a peer.
func (rs *reads) idle() bool { return rs.queue.Len()+len(rs.earlyPeerReads)+rs.peerReads == 0 }

func (rs *reads) query(ctx actor.Context, r request, m *consensus.Query) {
	if m.GetRequest() == nil {
		rs.fail(ctx, r.from, consensus.CodeInvalid, "no request given, or it %s", answers.Unencodable)
		return
	}
	if m.GetStale() {
		if rs.admit(ctx, r.from) {
			rs.ask(ctx, applier.Query{Query: m, From: r.from})
		}
		return
	}
	rs.enqueue(ctx, applier.Query{Query: m, From: r.from})
}

// readIndex answers with the index at which a read is linearizable.
func (rs *reads) readIndex(ctx actor.Context, r request) {
	rs.enqueue(ctx, applier.Query{From: r.from})
}

func (rs *reads) enqueue(ctx actor.Context, q applier.Query) {
	if rs.admit(ctx, q.From) {
		rs.queue.Add(q, q.Query != nil, rs.ticks+uint64(rs.cfg.RequestTimeout/rs.cfg.tick()))
		rs.scheduleFlush(ctx)
	}
}

// admit refuses a read if too many wait, for an index or for the state machine.
func (rs *reads) admit(ctx actor.Context, from *actor.PID) bool {
	if rs.queue.Len()+len(rs.unanswered) < rs.cfg.MaxPending {
		return true
	}
	rs.meter.Busy.Add(1)
	rs.fail(ctx, from, consensus.CodeBusy, "%d reads wait", rs.cfg.MaxPending)
	return false
}

// ask gives queries to the state machine's actor, which answers the clients itself.
func (rs *reads) ask(ctx actor.Context, queries ...applier.Query) {
	if len(queries) == 0 {
		return
	}
	for _, q := range queries {
		rs.unanswered = append(rs.unanswered, q.From)
	}
	ctx.Send(rs.applier, &applier.AnswerQueries{Queries: queries})
}

func (rs *reads) answered(m *applier.QueriesAnswered) {
	rs.unanswered = rs.unanswered[min(m.Count, len(rs.unanswered)):]
}

// waiting reports whether an index can be requested for queued reads.
func (rs *reads) waiting() bool { return rs.queue.CanRequest() }

// requestIndex requests one read index for all reads in the queue. A leader without a commit in its term has to wait: it doesn't know yet what is
// committed.
func (rs *reads) requestIndex() {
	if !rs.waiting() || rs.view.Leader == raft.None || rs.leading && !rs.currentTerm {
		return
	}
	rs.node.ReadIndex(rs.queue.Request(rs.ticks + readRetryHeartbeats*uint64(rs.cfg.heartbeatTicks())))
}

// confirmed handles a read index.
func (rs *reads) confirmed(ctx actor.Context, state raft.ReadState) {
	due, known := rs.queue.Confirm(state.RequestCtx, state.Index, rs.applying)
	if !known {
		return
	}
	rs.ask(ctx, slices.DeleteFunc(due, func(q applier.Query) bool {
		if q.Query == nil {
			rs.reply(ctx, q.From, &consensus.ReadIndexed{Index: state.Index})
		}
		return q.Query == nil
	})...)
	if rs.waiting() {
		rs.scheduleFlush(ctx)
	}
}

// entriesApplying asks the queries whose entries the state machine's actor has by now.
func (rs *reads) entriesApplying(ctx actor.Context) {
	rs.ask(ctx, rs.queue.EntriesApplying(rs.applying)...)
}

// expire fails the reads whose deadline is over.
func (rs *reads) expire(ctx actor.Context) {
	for _, q := range rs.queue.Expire(rs.ticks) {
		rs.fail(ctx, q.From, consensus.CodeTimeout, "no quorum confirmed the read within %v", rs.cfg.RequestTimeout)
	}
}

// leaderChanged asks the new leader for the indexes that the previous one has not confirmed.
func (rs *reads) leaderChanged() { rs.queue.RequestAgain() }

func (rs *reads) roleChanged(leading bool) {
	rs.leading, rs.currentTerm, rs.earlyPeerReads, rs.peerReads = leading, false, nil, 0
	rs.quorum = readQuorum{period: rs.cfg.tick()}
}

// committedInTerm serves the reads that waited for the leader's first commit in its term.
func (rs *reads) committedInTerm() {
	if rs.currentTerm {
		return
	}
	rs.currentTerm = true
	early := rs.earlyPeerReads
	rs.earlyPeerReads = nil
	for _, m := range early {
		rs.fromPeer(m)
	}
	rs.requestIndex()
}

// fromPeer gives RawNode a follower's request for a read index. A follower whose request is dropped asks again.
func (rs *reads) fromPeer(m *raftpb.Message) {
	switch {
	case !rs.config.Member(m.GetFrom()):
		rs.refuse("no_member", m.GetFrom())
	case !rs.currentTerm && len(rs.earlyPeerReads) < earlyPeerReadsMax:
		rs.earlyPeerReads = append(rs.earlyPeerReads, m)
	case !rs.currentTerm || rs.peerReads >= peerReadsMax:
		rs.meter.Busy.Add(1)
	default:
		rs.peerReads++
		rs.step(m)
	}
}

func (rs *reads) peerReadAnswered() { rs.peerReads = max(rs.peerReads-1, 0) }

func (rs *reads) abandon(ctx actor.Context, code consensus.Code) {
	for _, q := range rs.queue.Clear() {
		rs.fail(ctx, q.From, code, "this replica stopped before the read was confirmed")
	}
}

// abandonQueries answers the clients whose queries the state machine has not answered yet.
func (rs *reads) abandonQueries(ctx actor.Context, code consensus.Code) {
	for _, from := range rs.unanswered {
		rs.fail(ctx, from, code, "this replica stopped before the query was answered")
	}
	rs.unanswered = nil
}
