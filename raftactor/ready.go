package raftactor

import (
	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/answers"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/traces"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/ticker"
)

func (g *group) tick(ctx actor.Context, m *ticker.Tick) {
	if g.phase != running {
		return
	}
	ctx.Request(ctx.Sender(), g.tickDone())
	if g.quiescence.quiesced {
		return
	}
	if m.Coalesce != g.network.coalesce { // coalesced heartbeats and direct ones may overtake each other, so the group doesn't quiesce now
		g.network.coalesce, g.quiescence.lastActive = m.Coalesce, g.ticks
	}
	if g.quiescence.due() && g.isIdle() { // before the clock makes the next heartbeats
		if g.quiescence.quiesceGroup(ctx); g.quiescence.quiesced {
			return
		}
	}
	g.clock.advance(m.At)
	g.failover.campaignInTurn(ctx)
	g.failover.checkLateLeader(ctx)
	g.failover.forgetSilentLeader(ctx)
	g.reads.expire(ctx)
	g.proposals.expire(ctx)
	g.leadership.expireTransfer(ctx)
	g.leadership.publishNewAddress(ctx)
	g.changes.check(ctx)
	g.changes.complete(ctx)
	g.changes.checkHandover(ctx)
	g.slowDisk.check(ctx)
	g.successor.search(ctx)
	g.pacer.release(ctx)
	if lag := g.applyLag(); lag > 0 {
		g.meter.ApplyLag.Observe(lag.Seconds())
	}
	g.snapshots.advanceRenewals(ctx)
	g.writes.writeIdleCommit(ctx)
	g.budget.forgetSilent(&g.network)
	g.budget.countRoom(&g.network)
	if g.node.HasReady() || g.reads.waiting() || len(g.proposals.batch) > 0 {
		g.scheduleFlush(ctx)
	}
}

var tickDone, tickDoneRelaxed = &ticker.TickDone{}, &ticker.TickDone{Relaxed: true}

// tickDone returns the answer to a tick. A group needs all ticks while it has no leader, and a follower when its leader's heartbeat is late: it may soon ask the leader, or
// campaign. With longer ticks, random election timeouts would often be equal.
func (g *group) tickDone() *ticker.TickDone {
	if leader := g.view.Leader; leader == raft.None || g.leadership.transfer != nil || g.network.silence(leader) > g.cfg.HeartbeatInterval {
		return tickDone
	}
	return tickDoneRelaxed
}

// flushIfDue flushes at once if no further messages wait. Otherwise it sends this actor a flush, which comes after them.
func (g *group) flushIfDue(ctx actor.Context) {
	if g.flushDue && !g.flushSent && g.mailbox.UserMessageCount() == 0 {
		g.flush(ctx)
	}
	if g.flushDue {
		g.sendFlush(ctx)
	}
}

// flush proposes and reads what was gathered since the last flush, and handles Ready.
func (g *group) flush(ctx actor.Context) {
	g.flushDue = false
	if g.phase != running {
		return
	}
	g.proposals.flush(ctx)
	g.reads.requestIndex()
	g.handleReady(ctx)
	g.sendDueAppends(ctx)
	g.sendDueHeartbeats(ctx)
	if g.phase == running {
		g.measureBacklog()
		g.pacer.release(ctx)
	}
}

// appendsDue tells a leader that the appends or heartbeats that it holds back may have waited for long enough.
type appendsDue struct{}

// sendDueAppends sends the appends that are held back if their deadline is over, or waits for it.
func (g *group) sendDueAppends(ctx actor.Context) {
	deadline, ok := g.appends.Deadline(g.proposals.moreToCommit())
	switch {
	case !ok || g.phase != running:
	case g.leadership.transfer != nil:
		g.releaseAppends(ctx)
	case deadline <= g.env.Boot():
		if g.view.Last > g.view.Commit {
			g.meter.Overdue.Add(1)
		}
		g.releaseAppends(ctx)
	default:
		g.appendsAlarm.Set(ctx, deadline, &appendsDue{})
	}
}

// releaseAppends sends the appends that are held back.
func (g *group) releaseAppends(ctx actor.Context) {
	g.network.send(ctx, g.network.withInstances(g.appends.Release()))
}

// sendDueHeartbeats sends the heartbeats that are held back if their deadline is over, or waits for it.
func (g *group) sendDueHeartbeats(ctx actor.Context) {
	switch deadline, ok := g.reads.quorum.deadline(); {
	case !ok || g.phase != running:
	case deadline <= g.env.Boot():
		g.network.send(ctx, g.network.withInstances(g.reads.quorum.release()))
	default:
		g.appendsAlarm.Set(ctx, deadline, &appendsDue{})
	}
}

// stableVoters returns the voters, or none while there are two quorums.
func (g *group) stableVoters() []uint64 {
	if g.config.Joint() {
		return nil
	}
	return g.config.State.GetVoters()
}

// handleReady does what RawNode asks for. It takes committed entries only once per message: after a start there may be a whole log of them,
// and heartbeats wait in the same mailbox.
func (g *group) handleReady(ctx actor.Context) {
	for applied := false; g.phase == running && g.node.HasReady(); {
		if applied {
			g.scheduleFlush(ctx)
			break
		}
		rd := g.node.Ready()
		g.view.Dirty = false
		g.observe()
		var write *raftpb.Message
		var votes []*raftpb.Message
		others := rd.Messages[:0]
		for _, m := range rd.Messages {
			switch {
			case m.GetTo() == raft.LocalAppendThread:
				write = m
				g.traces.Appended(m.GetEntries()) // the appends to followers carry the traces
			case m.GetTo() == raft.LocalApplyThread:
				g.applyWhenDurable(ctx, m)
				applied = true
			case m.GetType() == raftpb.MsgVote:
				votes = append(votes, m)
			case m.GetType() == raftpb.MsgSnap:
				g.snapshots.send(ctx, m)
			default:
				others = append(others, m)
			}
		}
		if write == nil {
			others = append(others, votes...)
		}
		if g.view.Role == raft.StateLeader && len(others) > 0 {
			voters, now := g.stableVoters(), g.env.Boot()
			others = g.reads.quorum.filter(g.appends.Filter(others, voters, now), voters, now)
		}
		g.network.send(ctx, g.network.withInstances(others))
		if write != nil { // last, because the actor that gets a message last often runs first, and others wait for the disk
			g.writes.append(ctx, write, votes)
			g.applyHeld(ctx)
		}
		for _, rs := range rd.ReadStates {
			g.reads.confirmed(ctx, rs)
		}
		g.updateLeader(ctx)
	}
	if g.phase == running {
		g.snapshots.takeIfDue(ctx)
	}
}

// observe updates the view of RawNode that the guard and the answers use.
func (g *group) observe() {
	st := g.node.BasicStatus()
	if st.GetTerm() != g.view.Term || st.RaftState != g.view.Role {
		g.meter.CommitTime.Cancel() // another leader may replace the entries
		g.view.ReadsSent = 0
		clear(g.probed)
		g.pacer.reset()
		g.termStart = g.view.Last + 1
		g.appends.Reset(g.cfg.appendLimits())
		g.reads.roleChanged(st.RaftState == raft.StateLeader)
	}
	g.view.Term, g.view.Commit = st.GetTerm(), st.GetCommit()
	g.view.Role, g.view.Leader = st.RaftState, st.Lead
	g.meter.Term.Set(float64(g.view.Term))
	g.meter.Commit.Set(float64(g.view.Commit))
}

// updateLeader publishes a new leader, and continues or ends the requests that depended on the old one.
func (g *group) updateLeader(ctx actor.Context) {
	if g.view.Role != raft.StateLeader {
		g.proposals.leadershipLost()
		g.changes.abandon(ctx, consensus.CodeDropped, "leadership was lost before the change was applied")
		g.snapshots.sends.Cancel()
	}
	now := knownLeader{term: g.view.Term, leader: g.view.Leader}
	if now == g.lead {
		return
	}
	before := g.lead
	g.lead, g.leadership.address = now, g.peers.Address(now.leader)
	g.logLeader(before)
	g.meter.Leader.Set(0)
	if now.leader == g.cfg.Replica {
		g.meter.Leader.Set(1)
	}
	g.events.publishLeader(ctx, g.leaderChanged())
	g.leadership.completeTransfer(ctx)
	g.proposals.resume(ctx)
	g.reads.leaderChanged()
	if g.reads.waiting() {
		g.scheduleFlush(ctx)
	}
}

// logLeader logs a change of the leader. For the group of a kind, only the node that gains or loses the leadership does so above debug level.
func (g *group) logLeader(before knownLeader) {
	term := zap.Uint64("term", g.lead.term)
	switch {
	case g.lead.leader == g.cfg.Replica:
		g.log.Info("leader changed", term, zap.Uint64("leader", g.cfg.NodeID), zap.Bool("self", true))
	case g.lead.leader != raft.None:
		g.log.Log(g.routine, "leader changed", term, zap.Uint64("leader", g.leaderPeer().GetNodeId()), zap.Bool("self", false))
	case before.leader == g.cfg.Replica && before.term == g.lead.term && g.config.Voter(g.cfg.Replica):
		g.log.Log(g.routine+1, "this replica stopped leading because no quorum answers", term)
	case before.leader != raft.None:
		g.log.Log(g.routine, "no leader is known", term)
	}
}

func (g *group) written(ctx actor.Context, m *logstore.Written) {
	switch g.phase {
	case creating:
		g.created(ctx, m)
	case halted:
		g.rebuilt(ctx, m)
	case running:
		if g.appends.Distant() { // the network is the limit then, however many groups write
			g.proposals.rounds.Written(0)
		} else {
			g.proposals.rounds.Written(m.Writes)
		}
		if err := g.writes.written(ctx, m); err != nil {
			g.storeFailed(ctx, err)
			return
		}
		g.applyHeld(ctx)
	}
}

// apply gives committed entries to the state machine's actor. Queries that waited for them can follow at once, because its mailbox keeps the
// order.
func (g *group) apply(ctx actor.Context, m *raftpb.Message) {
	entries := m.GetEntries()
	g.applying = entries[len(entries)-1].GetIndex()
	g.storage.Committed(g.applying)
	g.traces.Reached(traces.Commit, g.applying, g.view.Term)
	g.meter.CommitTime.Reached(g.applying, g.env)
	if !g.meter.ApplyTime.Running() {
		g.meter.ApplyTime.Start(g.applying, g.env.Boot())
	}
	ctx.Send(g.applier, &applier.Batch{Instance: g.instance, Entries: entries, Decoded: g.proposals.decodedOf(entries), Responses: m.GetResponses()})
	if g.view.Role == raft.StateLeader && entries[len(entries)-1].GetTerm() == g.view.Term {
		g.reads.committedInTerm()
	}
	g.reads.entriesApplying(ctx)
}

// handleApplier handles an answer of the state machine's actor. Answers to an earlier instance are dropped.
func (g *group) handleApplier(ctx actor.Context, m applier.Answer) {
	if verified, ok := m.(*applier.Verified); ok && g.rebuild.waiting {
		g.rebuildFrom(ctx, verified)
	}
	if m.ToInstance() != g.instance || g.phase != running {
		return
	}
	switch m := m.(type) {
	case *applier.Applied:
		g.batchApplied(ctx, m)
		g.budget.applied(m.Usage, g.snapshots.bytes)
		m.Release()
		if g.phase == running {
			g.applyHeld(ctx)
		}
	case *applier.Captured:
		g.snapshots.captured(ctx, m)
	case *applier.Verified:
		if message := g.snapshots.verified(m); message != nil {
			g.stepSnapshot(ctx, message)
		}
	case *applier.Begun:
		g.loading, g.shortage = false, ""
		g.snapshots.replay.restart(g.env.Boot())
		g.budget.applied(m.Usage, 0)
		// Subscribers of an earlier instance see the state return to the snapshot, and then every entry after it.
		g.events.publish(ctx, &consensus.Restored{Group: g.cfg.Group, Index: m.Ref.Index})
		g.snapshots.imported(ctx, m.Checkpoint)
	case *applier.Settled:
		g.settled(ctx, m)
	case *applier.Restored:
		g.budget.applied(m.Usage, 0)
		g.snapshots.restored(ctx, m)
	case *applier.Unreadable:
		g.fallBack(ctx, m)
	case *applier.Stopped:
		g.applierStopped(ctx, m)
	}
}

// batchApplied answers the proposers. A configuration change takes effect here, before RawNode learns that its entry was applied.
func (g *group) batchApplied(ctx actor.Context, m *applier.Applied) {
	answered := 0
	for i := range m.Results {
		r := &m.Results[i]
		g.applied = max(g.applied, r.Entry.GetIndex())
		g.snapshots.bytes += uint64(len(r.Entry.GetData()))
		g.digests.Note(r.Entry.GetIndex(), r.Digest)
		if r.Entry.GetType() != raftpb.EntryNormal {
			g.releaseAppends(ctx) // this replica may no longer be a member
			g.appends.Reset(g.cfg.appendLimits())
			if err := g.changes.apply(r.Entry); err != nil {
				g.halt(ctx, err.Error())
				return
			}
		}
		if r.Origin == g.instance {
			if p := g.proposals.take(ctx, r.Number); p != nil {
				answer := r.Reply
				if p.from.GetAddress() != ctx.Self().GetAddress() {
					answer = answers.ForPeer(answer)
				}
				g.reply(ctx, p.from, answer)
				p.release()
				answered++
			}
		}
		if r.Applied && len(g.events.ofState) > 0 {
			g.events.publish(ctx, new(r.Event))
		}
	}
	g.traces.Reached(traces.Apply, g.applied, g.view.Term)
	if g.backlog.entries > 0 {
		g.snapshots.replay.add(g.backlog.since, g.env.Boot())
	}
	g.noteApplied(len(m.Results))
	g.pacer.repay(len(m.Results))
	g.meter.ApplyTime.Reached(g.applied, g.env)
	g.meter.Applied.Set(float64(g.applied))
	for _, response := range m.Responses {
		g.step(response)
	}
	g.changes.complete(ctx)
	g.proposals.answered(answered)
	g.scheduleFlush(ctx)
}

// stepSnapshot gives RawNode a leader's snapshot and handles Ready at once: RawNode has another configuration now, and results of entries before
// the snapshot must not change it.
func (g *group) stepSnapshot(ctx actor.Context, m *raftpb.Message) {
	g.view.Dirty = true
	g.step(m)
	g.handleReady(ctx)
	g.scheduleFlush(ctx)
}
