package raftactor

import (
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// A change of the voters is durable when the new voters can elect a leader without the old ones
// after any restart. For that, a majority of them must have on disk that the change is committed.

// handoverTimeouts is for how many election timeouts a former leader asks the new voters.
const handoverTimeouts = 4

// barrier is the first entry that a leader appends after it has applied a change of the voters.
// Every append that carries it also carries a commit index that covers the change, and followers of
// all versions write both at once. So the change is durable when the barrier is committed.
type barrier struct {
	index    uint64 // 0: none is needed
	proposed bool   // the log has an entry at that index
}

// pendingHandover is a change that has cost this replica its leadership, so it can't append a barrier. It
// asks the new voters whether they have applied the change instead.
type pendingHandover struct {
	from     *actor.PID
	answer   *consensus.MembershipChanged
	index    uint64   // of the entry that completed the change
	missing  []uint64 // voters that are not known to have applied it
	asking   int      // questions without an answer
	deadline uint64   // in ticks
}

// votersChanged begins to make a change durable that was just applied.
func (mc *membershipChanges) votersChanged() {
	if mc.isLeader() {
		mc.barrier = barrier{index: mc.view.Last + 1}
	}
}

// complete answers an applied change once it is durable.
func (mc *membershipChanges) complete(ctx actor.Context) {
	mc.announce(ctx)
	if mc.applied >= mc.barrier.index {
		mc.barrier = barrier{}
	} else if !mc.barrier.proposed { // it fails during a transfer of the leadership
		mc.barrier.proposed = mc.proposeEmpty(ctx)
	}
	p := mc.pending
	if p == nil || p.index == 0 || mc.config.Joint() || mc.barrier.index != 0 {
		return
	}
	mc.pending = nil
	voters := mc.config.Voters()
	answer := &consensus.MembershipChanged{Index: p.index, Voters: mc.describe(voters), Learners: mc.describe(mc.config.Learners())}
	if mc.isLeader() {
		mc.reply(ctx, p.from, answer)
		return
	}
	mc.abandonHandover(ctx)
	mc.handover = &pendingHandover{
		from: p.from, answer: answer, index: mc.config.Index, missing: voters,
		deadline: mc.ticks + handoverTimeouts*uint64(mc.cfg.electionTicks()),
	}
}

// checkHandover asks the new voters that have not confirmed the change yet.
func (mc *membershipChanges) checkHandover(ctx actor.Context) {
	h := mc.handover
	if h == nil || h.asking > 0 {
		return
	}
	if mc.ticks >= h.deadline {
		mc.abandonHandover(ctx)
		return
	}
	for _, id := range h.missing {
		pid := mc.pid(id, actors.RaftName(mc.cfg.Group))
		if pid == nil {
			continue
		}
		h.asking++
		actors.AskClass(actors.Default, ctx, pid, &consensus.GetStatus{}, mc.cfg.ElectionTimeoutMin, func(res any, _ error) {
			h.asking--
			s, _ := res.(*consensus.Status)
			if mc.handover != h || s.GetSelf().GetReplica() != id || s.GetApplied() < h.index {
				return
			}
			h.missing = slices.DeleteFunc(h.missing, func(other uint64) bool { return other == id })
			if 2*len(h.missing) < len(h.answer.GetVoters()) {
				mc.handover = nil
				mc.reply(ctx, h.from, h.answer)
			}
		})
	}
}

func (mc *membershipChanges) abandonHandover(ctx actor.Context) {
	if h := mc.handover; h != nil {
		mc.handover = nil
		mc.fail(ctx, h.from, consensus.CodeUnknownOutcome,
			"no majority of the new voters has confirmed the change: keep the old voters running until the group has a leader")
	}
}

// membershipPending reports whether this leader's voters may not be durable yet. The first entry of
// its term is the barrier for the changes that it applied before it was elected.
func (g *group) membershipPending() bool {
	return g.isLeader() && (!g.reads.currentTerm || g.config.Joint() || g.changes.barrier.index != 0)
}
