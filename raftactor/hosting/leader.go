package hosting

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
)

const (
	changeTimeout = 10 * time.Second
	// silentAfter is for how long a member may be silent before the group is changed without it.
	silentAfter = 5 * time.Second
	// avoidFor is for how long a replica is left alone that did not answer. If its node says that it does not run yet, that is an interval.
	avoidFor = 5 * time.Second
)

// leaderState is what this node knows of a group since it leads it.
type leaderState struct {
	term   uint64
	commit uint64                   // at the last check
	seen   map[uint64]time.Duration // when a member was first checked
	avoid  map[uint64]time.Duration // until when, by replica
	unable map[uint64]time.Duration // the same for replicas that have said that they can't take over
	copies bool                     // a new replica copies the state
	copied map[uint64]copyProgress  // by learner
	// reached is the version whose replicas were the members at the last check. It is reported at the next one, when the others know it too: until then they may need the votes
	// of the removed replicas if this node fails.
	reached uint64
	// preferred is the replica that gets the leadership at balanceAt, 0 if there is none.
	preferred uint64
	balanceAt time.Duration
	// reportAt is when the voters of a group that has not settled are reported next.
	reportAt time.Duration
}

// lead does the next step towards the wanted replicas of a group that this node leads.
func (h *host) lead(ctx actor.Context, r *replica, st *consensus.Status) {
	now := h.env.Boot()
	s := h.situation(r, st)
	p := next(s)
	r.leader.copies = s.hasLearner()
	if !p.settled {
		h.reportVoters(ctx, r, s)
	}
	if r.waits = p.reason; p.settled {
		r.waits = ""
	}
	// A group that waits for its turn is not stuck. If the copies before it are, they say so themselves.
	advanced := r.leader.noteProgress(st)
	if advanced || p.reason == waitsForCopySlot {
		r.waitsSince = now
	}
	switch {
	case p.lost.IsUrgent():
		h.handOver(ctx, r, p.transfer, p.lost)
	case p.transfer != nil:
		h.transfer(ctx, r, p.transfer, p.reason)
	case p.add != nil:
		h.probe(ctx, r, p.add, func(*ReplicaProbed) {
			// The slot is taken only now, so that a node that doesn't answer holds none.
			if !r.leader.copies && !h.hasCopySlot(r) {
				r.due = h.env.Boot() + h.cfg.Interval/4
				return
			}
			r.leader.copies = true
			h.change(ctx, r, p.reason, []*consensus.Change{{Kind: consensus.ChangeAddLearner, Peer: p.add}})
		})
	case p.copies != nil:
		h.confirm(ctx, r, st, p.copies, func() { r.due = h.env.Boot() + h.cfg.Interval/4 })
	case len(p.changes) > 0:
		h.confirmAll(ctx, r, st, p, p.changes)
	case !p.settled && s.busy:
		r.due = now + h.cfg.Interval/4
	case !p.settled:
	case st.GetMembershipPending():
		r.due = now + h.cfg.Interval/4
	case r.leader.reached != r.wants.Version:
		r.leader.reached, r.due = r.wants.Version, now+h.cfg.Interval/4
	case r.wants.SettledVersion < r.wants.Version:
		if r.manager != nil {
			ctx.Send(r.manager, &consensus.GroupSettled{Group: r.group, Version: r.wants.Version})
		}
		r.due = now + reportIntervals*h.cfg.Interval
	default:
		h.balance(ctx, r, s)
	}
}

// situation reads the status of a leader, and keeps what the next check compares it with.
func (h *host) situation(r *replica, st *consensus.Status) situation {
	now := h.env.Boot()
	if r.leader.term != st.GetTerm() {
		r.leader = leaderState{term: st.GetTerm(), commit: st.GetCommit(), avoid: make(map[uint64]time.Duration), unable: make(map[uint64]time.Duration)}
	}
	name, _ := partition.ParseGroup(r.group)
	s := situation{wanted: r.wants.Replicas, avoid: make(map[uint64]bool), partition: name.Partition}
	seen := make(map[uint64]time.Duration)
	for _, m := range st.GetProgress() {
		id := m.GetPeer().GetReplica()
		first, ok := r.leader.seen[id]
		if !ok {
			first = now
		}
		seen[id] = first
		silent := now - first // before that, it may have had nothing to say to this replica
		if m.GetSilentMs() >= 0 {
			silent = min(silent, time.Duration(m.GetSilentMs())*time.Millisecond)
		}
		s.members = append(s.members, member{
			peer: m.GetPeer(), match: m.GetMatch(), voter: !m.GetLearner(), self: id == h.cfg.Replica.Replica,
			caughtUp: m.GetMatch() >= r.leader.commit && !m.GetSnapshotting(), silent: id != h.cfg.Replica.Replica && silent >= silentAfter,
			lagging: h.isLagging(m), standing: h.standing(r, m.GetPeer()),
		})
	}
	r.leader.seen, r.leader.commit = seen, st.GetCommit()
	slices.SortFunc(s.members, func(a, b member) int { return cmp.Compare(a.id(), b.id()) })
	for id, until := range r.leader.avoid {
		if now < until {
			s.avoid[id] = true
		}
	}
	s.busy = !s.hasLearner() && !h.hasCopySlot(r) // a group that holds a slot never waits for one
	return s
}

func (h *host) isLagging(m *consensus.Progress) bool {
	return m.GetLagMs() > max(lagTolerated, h.cfg.Replica.ElectionTimeoutMin/3).Milliseconds()
}

// hasCopySlot reports whether the other groups leave room for one more that copies its state.
func (h *host) hasCopySlot(r *replica) bool {
	copies := 0
	for _, other := range h.replicas {
		if other != r && other.leader.copies {
			copies++
		}
	}
	return copies < h.cfg.MaxCopies
}

// reportVoters tells the partition manager where a group is that has not settled. The wanted
// replicas may be gone, as after a restore.
func (h *host) reportVoters(ctx actor.Context, r *replica, s situation) {
	if r.manager == nil || h.env.Boot() < r.leader.reportAt {
		return
	}
	r.leader.reportAt = h.env.Boot() + h.cfg.Interval
	report := &consensus.GroupUnsettled{Group: r.group, Version: r.wants.Version}
	for _, m := range s.members {
		switch {
		case m.voter && m.self:
			report.Voters = slices.Insert(report.Voters, 0, m.id())
		case m.voter:
			report.Voters = append(report.Voters, m.id())
		}
	}
	ctx.Send(r.manager, report)
}

// avoid leaves a replica alone for a while.
func (h *host) avoid(r *replica, p *consensus.Peer, d time.Duration) {
	if r.leader.avoid != nil {
		r.leader.avoid[p.GetReplica()] = h.env.Boot() + d
	}
}

// probe asks the node of a replica whether it runs it, and then continues with the end of its log.
func (h *host) probe(ctx actor.Context, r *replica, p *consensus.Peer, then func(*ReplicaProbed)) {
	r.busy = true
	pid := actor.NewPID(p.GetAddress(), actors.NameGroups)
	actors.AskClass(actors.Control, ctx, pid, &ProbeReplica{Group: r.group, Replica: p.GetReplica()}, statusTimeout, func(res any, err error) {
		r.busy = r.stopping
		answer, ok := res.(*ReplicaProbed)
		switch {
		case err != nil || !ok:
			r.waits = fmt.Sprintf("node %d doesn't answer: %v", p.GetNodeId(), err)
			h.avoid(r, p, avoidFor)
		case !answer.GetRuns():
			r.waits = fmt.Sprintf("node %d doesn't run its replica: %.200s", p.GetNodeId(), answer.GetReason())
			h.avoid(r, p, h.cfg.Interval)
		default:
			then(answer)
			return
		}
		r.due = h.env.Boot() + h.cfg.Interval/4
	})
}

// workNow makes the next step for a group without a delay.
func (h *host) workNow(ctx actor.Context, r *replica) {
	r.due = h.env.Boot()
	h.scheduleWork(ctx)
}

// confirm asks a new replica whether it still has what it acknowledged, and then continues. One that was removed from its node meanwhile and started again has lost it. The
// leader would count on it, and never send it again. So the replica is removed from the group and added again.
func (h *host) confirm(ctx actor.Context, r *replica, st *consensus.Status, p *consensus.Peer, then func()) {
	i := slices.IndexFunc(st.GetProgress(), func(m *consensus.Progress) bool { return m.GetPeer().GetReplica() == p.GetReplica() })
	match := st.GetProgress()[i].GetMatch()
	h.probe(ctx, r, p, func(answer *ReplicaProbed) {
		if answer.GetLastIndex() < match {
			h.change(ctx, r, "the replica has lost its log", []*consensus.Change{{Kind: consensus.ChangeRemove, Peer: p}})
			return
		}
		then()
	})
}

// confirmAll makes the changes of a plan when all replicas that get a vote have confirmed what they acknowledged. rest are the changes that were not looked at yet.
func (h *host) confirmAll(ctx actor.Context, r *replica, st *consensus.Status, p plan, rest []*consensus.Change) {
	i := slices.IndexFunc(rest, func(c *consensus.Change) bool { return c.GetKind() == consensus.ChangePromote })
	if i < 0 {
		h.change(ctx, r, p.reason, p.changes)
		return
	}
	h.confirm(ctx, r, st, rest[i].GetPeer(), func() { h.confirmAll(ctx, r, st, p, rest[i+1:]) })
}

func (h *host) change(ctx actor.Context, r *replica, reason string, changes []*consensus.Change) {
	described := make([]string, len(changes))
	for i, c := range changes {
		described[i] = fmt.Sprintf("%s node %d", c.GetKind(), c.GetPeer().GetNodeId())
	}
	h.log.Info("changing the members", zap.String("group", r.group), zap.Strings("changes", described), zap.String("reason", reason))
	r.busy = true
	actors.Ask(ctx, r.pid, &consensus.ChangeMembership{Changes: changes}, changeTimeout, func(res any, err error) {
		r.busy = r.stopping
		if _, err := consensus.Reply[*consensus.MembershipChanged](res, err); err != nil {
			h.meter.refused.Add(1)
			h.log.Warn("members not changed, trying again", zap.String("group", r.group), zap.Strings("changes", described), zap.Error(err))
			r.waits = err.Error()
			return
		}
		h.meter.changes.Add(1)
		h.workNow(ctx, r)
	})
}
