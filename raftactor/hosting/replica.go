package hosting

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

const (
	statusTimeout = 2 * time.Second
	removeTimeout = time.Minute
	// restartAfter is the pause before a replica is started again that failed, or could not be started.
	restartAfter = 10 * time.Second
)

// replica is this node's replica of a group, or what is known of a group that has none here.
type replica struct {
	group   string
	wants   consensus.HostedGroup // the newest version
	manager *actor.PID            // who sent it, and is told when the members have reached it
	wanted  bool                  // this node should have a replica
	deleted bool                  // the group was deleted
	fenced  bool                  // a repair has replaced the group

	pid     *actor.PID // nil while it doesn't run
	stored  bool       // there may be a log
	voted   bool       // the store may have the term and vote of an earlier instance
	removed bool       // the group's members have confirmed that the replica is not one of them

	starting bool          // it is not ready yet
	started  time.Duration // when
	due      time.Duration // when to continue
	busy     bool          // an operation is in progress
	stopping bool
	probes   uint64 // questions of leaders that were answered with yes
	asked    int    // members that were asked whether the replica belongs to the group

	status     *consensus.Status // of the last check
	waits      string            // for what
	waitsSince time.Duration     // when it last made progress, or waited for nothing
	leader     leaderState
	backoff    balanceBackoff
	failure    *failure // nil if there was none
	short      bool     // of room, when that was last looked up
}

func hasState(s logstore.GroupState) bool { return s.Snapshot != nil || s.FirstIndex <= s.LastIndex }

// advance does the next step of a replica: it starts, stops, checks or removes it.
func (h *host) advance(ctx actor.Context, r *replica) {
	switch {
	case r.pid != nil && (r.deleted || r.removed || r.fenced):
		r.busy, r.stopping = true, true
		ctx.Stop(r.pid)
	case r.pid != nil:
		h.check(ctx, r)
	case r.fenced && !r.deleted:
		r.waits, r.due = "", never
	case r.deleted && !r.stored && !r.voted:
		h.forget(r)
	case r.deleted || r.removed:
		h.remove(ctx, r)
	case r.wants.Version > 0 && (r.wanted || r.stored):
		h.spawn(ctx, r)
	case !r.wanted && !r.stored && !r.voted:
		h.forget(r)
	default:
		r.due = never
	}
}

func (h *host) forget(r *replica) {
	if i, ok := h.find(r.group); ok {
		h.replicas = slices.Delete(h.replicas, i, i+1)
	}
}

// spawn starts a replica. The wanted ones create the group as long as it has not settled. One that is no longer wanted is started as well, because the others may need its
// vote.
func (h *host) spawn(ctx actor.Context, r *replica) {
	cfg := h.cfg.Replica
	cfg.Group, cfg.Machine = r.group, r.wants.Machine
	if r.wanted && r.wants.SettledVersion == 0 {
		for _, w := range r.wants.Replicas {
			cfg.Peers = append(cfg.Peers, raftactor.Peer{NodeID: w.Peer.GetNodeId(), Replica: w.Peer.GetReplica(), Address: w.Peer.GetAddress()})
			if w.Preferred {
				cfg.FirstLeader = w.Peer.GetReplica()
			}
		}
	}
	props, err := raftactor.Props(cfg)
	if cfg.Machine == nil {
		err = errors.New("this node doesn't know the group's state machine: start it with a program that has the kind")
	}
	var pid *actor.PID
	if err == nil {
		pid, err = ctx.SpawnNamed(props, r.group)
	}
	if err != nil {
		h.log.Error("replica not started", zap.String("group", r.group), zap.Error(err))
		r.waits, r.due = err.Error(), h.env.Boot()+restartAfter
		return
	}
	r.pid, r.stored, r.voted, r.waits = pid, true, true, ""
	r.starting, r.started, r.due = true, h.env.Boot(), h.env.Boot()
	h.starting++
	r.confirmMembers(ctx)
}

// confirmMembers tells the replica which others are wanted. It may have been away while all members that it knows were replaced.
func (r *replica) confirmMembers(ctx actor.Context) {
	if r.pid != nil {
		m := &raftactor.ConfirmMembers{}
		for _, w := range r.wants.Replicas {
			m.Peers = append(m.Peers, w.Peer)
		}
		ctx.Send(r.pid, m)
	}
}

// noteStarted notes that a replica has started, or that others need not wait for it any longer.
func (h *host) noteStarted(ctx actor.Context, r *replica) {
	if r.starting {
		r.starting = false
		h.starting--
		h.scheduleWork(ctx)
	}
}

// replicaStopped continues after a replica has stopped: it was told to, or it failed again and again.
func (h *host) replicaStopped(ctx actor.Context, pid *actor.PID) {
	for _, r := range h.replicas {
		if r.pid == nil || r.pid.GetId() != pid.GetId() {
			continue
		}
		h.noteStarted(ctx, r)
		r.pid, r.status, r.leader = nil, nil, leaderState{}
		if r.stopping {
			r.busy, r.stopping, r.due = false, false, h.env.Boot()
			h.scheduleWork(ctx)
			return
		}
		r.waits, r.due = "the replica failed: see the log", h.env.Boot()+restartAfter
	}
}

// remove deletes the log and the snapshots of a replica that doesn't run. Its term and vote stay, unless the group was deleted: a replica that comes back must not create
// the group or vote a second time.
func (h *host) remove(ctx actor.Context, r *replica) {
	r.busy = true
	store, keepVote := h.cfg.Replica.Store, !r.deleted
	done := func(err error) {
		r.busy, r.due = false, h.env.Boot()
		if err != nil {
			h.log.Warn("data of a replica not removed, trying again", zap.String("group", r.group), zap.Error(err))
			r.waits, r.due = err.Error(), h.env.Boot()+restartAfter
			return
		}
		h.log.Info("replica removed", zap.String("group", r.group), zap.Bool("group_deleted", r.deleted))
		r.stored, r.removed, r.voted, r.waits = false, false, keepVote, ""
		h.scheduleWork(ctx)
	}
	actors.Ask(ctx, store.Writer, &logstore.Open{Group: r.group}, removeTimeout, func(res any, err error) { // clears an earlier write error of the group
		opened, ok := res.(*logstore.Opened)
		if err != nil || !ok {
			done(fmt.Errorf("open the log: %w", err))
			return
		}
		write := members.RemovalWrite(r.group, opened.State, keepVote)
		actors.Ask(ctx, store.Writer, &logstore.Write{GroupWrite: write}, removeTimeout, func(res any, err error) {
			if written, ok := res.(*logstore.Written); ok {
				err = written.Err
			}
			if err != nil {
				done(fmt.Errorf("remove the log: %w", err))
				return
			}
			actors.Ask(ctx, store.Snapshots, &snapshots.Remove{Group: r.group}, removeTimeout, func(res any, err error) {
				if removed, ok := res.(*snapshots.Removed); ok {
					err = removed.Err
				}
				if err != nil {
					err = fmt.Errorf("remove the snapshots: %w", err)
				}
				done(err)
			})
		})
	})
}

// check asks a running replica for its status, and does what has to be done.
func (h *host) check(ctx actor.Context, r *replica) {
	r.busy = true
	actors.Ask(ctx, r.pid, &consensus.GetStatus{}, statusTimeout, func(res any, err error) {
		r.busy = r.stopping
		st, err := consensus.Reply[*consensus.Status](res, err)
		if len(st.GetVoters()) > 0 || st.GetHalted() != "" || h.env.Boot() >= r.started+startsFor {
			h.noteStarted(ctx, r)
		} else if r.starting {
			r.due = h.env.Boot() + h.cfg.Interval/10
			return
		}
		if err != nil || r.pid == nil {
			return
		}
		r.status = st
		switch {
		case r.deleted || r.fenced:
			r.due = h.env.Boot()
			h.scheduleWork(ctx)
		case st.GetRole() == consensus.RoleLeader:
			h.lead(ctx, r, st)
		case !r.wanted && !st.GetConflict(): // that one may have the only copy of acknowledged writes
			r.leader = leaderState{}
			h.askMember(ctx, r, st)
		default:
			r.leader, r.waits = leaderState{}, st.GetHalted()
			if r.wants.SettledVersion == r.wants.Version {
				r.due = h.env.Boot() + h.pause(r)
			}
		}
	})
}

// askMember asks a member of the group whether this replica, which is no longer wanted, still belongs to it. A status alone could be outdated: that of a deposed leader,
// or of a new one that has not applied its log. So the member must have applied a read index that was requested before.
func (h *host) askMember(ctx actor.Context, r *replica, st *consensus.Status) {
	var members []*consensus.Peer
	for _, w := range r.wants.Replicas {
		members = append(members, w.Peer)
	}
	members = slices.DeleteFunc(slices.Concat(members, st.GetVoters(), st.GetLearners()), func(p *consensus.Peer) bool {
		return p.GetReplica() == h.cfg.Replica.Replica || p.GetAddress() == ""
	})
	if len(members) == 0 {
		r.waits = "no other member of the group is known"
		return
	}
	r.asked++
	h.confirmRemoval(ctx, r, members[r.asked%len(members)], true)
}

// confirmRemoval asks one member. Only the leader knows whether the removal is durable, so with
// redirect the question goes on to the leader that a follower names.
func (h *host) confirmRemoval(ctx actor.Context, r *replica, member *consensus.Peer, redirect bool) {
	pid, probes := actor.NewPID(member.GetAddress(), actors.RaftName(r.group)), r.probes
	r.busy, r.waits = true, fmt.Sprintf("node %d has not confirmed that the replica was removed from the group", member.GetNodeId())
	committed := h.lastCommitted(r.group)
	actors.Ask(ctx, pid, &consensus.ReadIndex{}, statusTimeout, func(res any, err error) {
		read, err := consensus.Reply[*consensus.ReadIndexed](res, err)
		if err != nil {
			r.busy = r.stopping
			return
		}
		actors.Ask(ctx, pid, &consensus.GetStatus{EntryIndex: committed.index}, statusTimeout, func(res any, err error) {
			r.busy = r.stopping
			theirs, err := consensus.Reply[*consensus.Status](res, err)
			if err != nil || theirs.GetApplied() < read.GetIndex() || !excludes(theirs, h.cfg.Replica.Replica) || r.wanted || r.probes != probes {
				return
			}
			if theirs.GetRole() != consensus.RoleLeader || theirs.GetMembershipPending() {
				if redirect && theirs.GetLeader().GetAddress() != "" {
					h.confirmRemoval(ctx, r, theirs.GetLeader(), false)
				}
				return
			}
			if committed.lostBy(theirs) {
				if r.pid != nil {
					ctx.Send(r.pid, &raftactor.ReportConflict{})
				}
				return
			}
			r.removed, r.due = true, h.env.Boot()
			h.scheduleWork(ctx)
		})
	})
}

// excludes reports whether a replica is in no part of the configuration that another one reports, which may be a joint one.
func excludes(st *consensus.Status, replica uint64) bool {
	return len(st.GetVoters()) > 0 && !slices.ContainsFunc(slices.Concat(st.GetVoters(), st.GetLearners()), func(p *consensus.Peer) bool { return p.GetReplica() == replica })
}

// probed answers the question of a leader. After a yes, what members said before about this replica no longer counts.
func (h *host) probed(ctx actor.Context, m *ProbeReplica, leader *actor.PID) {
	if leader == nil {
		return
	}
	answer := func(a *ReplicaProbed) { actors.Send(actors.Control, ctx, leader, a) }
	if m.GetGroup() == actors.GroupMeta {
		h.probedForMetadata(ctx, answer)
		return
	}
	i, ok := h.find(m.GetGroup())
	if !ok || m.GetReplica() != h.cfg.Replica.Replica || !h.replicas[i].keeps() {
		answer(&ReplicaProbed{Reason: "no such replica is wanted, as far as this node knows"})
		return
	}
	r := h.replicas[i]
	actors.Ask(ctx, r.pid, &consensus.GetStatus{}, statusTimeout, func(res any, err error) {
		st, err := consensus.Reply[*consensus.Status](res, err)
		switch {
		case err != nil:
			answer(&ReplicaProbed{Reason: err.Error()})
		case st.GetHalted() != "":
			answer(&ReplicaProbed{Reason: "the replica has halted"}) // the status shows this to anybody, and the cause may quote the app
		case !r.keeps() || h.nodeStops:
			answer(&ReplicaProbed{Reason: "the replica stops"})
		default:
			r.probes++
			a := &ReplicaProbed{Runs: true, LastIndex: st.GetLastIndex(), ApplyLagMs: st.GetApplyLagMs(), FailedAgoMs: r.failure.agoMs(h.env.Boot())}
			a.Unable = h.isShort(r.group)
			answer(a)
		}
	})
}

// keeps reports whether the replica runs and stays.
func (r *replica) keeps() bool {
	return r.pid != nil && r.wanted && !r.deleted && !r.removed && !r.stopping
}
