package raftactor

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/budget"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

// snapshotPause is the time after a failed snapshot, and between two that only follow deletes.
const snapshotPause = 5 * time.Second

// budgetSnapshots is the state of the snapshots that a replica takes for the node's budget.
type budgetSnapshots struct {
	reclaiming bool          // the snapshot in progress is to replace the log and all earlier files
	retryAt    time.Duration // after a failure
	alarm      actors.Alarm
}

// followBudget takes a snapshot or compacts the log if the node's budget needs that.
func (s *snapshotter) followBudget(ctx actor.Context) {
	a := &s.budget
	compact, measure, reclaim := a.account.MustCompact(), a.account.MustMeasure(), a.account.MustReclaim() || s.checkpointFrees() || s.skipsEntries()
	mayHaveShrunk := !a.sized && s.bytes > 0 && (a.ledger.Level() > budget.Below || a.ledger.DiskFull())
	if !compact && !measure && !reclaim && !mayHaveShrunk || s.compacting() {
		return
	}
	current := s.applied <= s.snapshotIndex()
	if compact && s.storage.First <= s.snapshotIndex() && (current || s.bytes < a.logBytes/2) {
		// Most of the log is in the last snapshot.
		if a.ledger.Pressed() && s.removeLog(ctx) {
			return
		}
		compact = s.unneeded(s.snapshotIndex()) == s.snapshotIndex() // otherwise it waits for a follower
	}
	at := s.forBudget.retryAt
	if !compact && !measure {
		at = max(at, s.last+snapshotPause)
	}
	switch {
	case current && reclaim:
		if !s.removeLog(ctx) {
			s.releaseFiles(ctx)
			a.reclaimed()
		}
	case current, !compact && !measure && !reclaim && !mayHaveShrunk:
	case s.env.Boot() < at:
		s.forBudget.alarm.Set(ctx, at, &budgetDue{})
	default:
		s.forBudget.reclaiming = reclaim
		s.take(ctx)
	}
}

// removeLog removes entries that the last snapshot contains, and reports whether there are any.
func (s *snapshotter) removeLog(ctx actor.Context) bool {
	index := s.unneeded(s.snapshotIndex())
	if index > 0 {
		s.writes.submit(ctx, &logWrite{first: index + 1}, logstore.GroupWrite{Group: s.cfg.Group, Compact: index})
	}
	return index > 0
}

// compactForBudget is compactTo without trailing entries. Those after the previous snapshot stay
// while the budget has room for them.
func (s *snapshotter) compactForBudget(index uint64) uint64 {
	if previous := s.previous(); previous != nil && !s.budget.ledger.Pressed() && !s.forBudget.reclaiming {
		index = previous.Index
	}
	return s.unneeded(index)
}

// releaseFiles removes the earlier snapshots that the log no longer reaches. The replica can't
// start from them.
func (s *snapshotter) releaseFiles(ctx actor.Context) {
	if ref := s.storage.Ref; ref != nil {
		ctx.Send(s.cfg.Store.Snapshots, &snapshots.Release{Ref: *ref, Before: s.storage.First - 1})
	}
}

// compacting reports whether a snapshot is being taken or the start of the log is being moved.
func (s *snapshotter) compacting() bool {
	return s.taking || slices.ContainsFunc(s.writes.queue, func(w *logWrite) bool { return w.first != 0 })
}

// throttles reports whether new entries must wait, because the logs grow faster than snapshots
// replace them. It ends when the snapshot is written or a follower has it, also if that fails.
func (s *snapshotter) throttles() bool {
	return s.budget.ledger.LogsFull() && s.budget.account.MustCompact() &&
		(s.compacting() || s.neededByReceivers(s.snapshotIndex()) < s.snapshotIndex())
}

// neededByReceivers lowers an index to the last entry that the receivers of snapshots don't need.
func (s *snapshotter) neededByReceivers(index uint64) uint64 {
	if !s.isLeader() {
		return index
	}
	return s.sends.NeededByReceivers(s.sends.Needed(index), s.env.Boot(), s.matchOfReceiver)
}

// unneeded returns the index up to which the budget removes the log if there is a snapshot at the
// given one, or 0. Entries stay for receivers of snapshots, and for other followers that answer
// until the budget is used up.
func (s *snapshotter) unneeded(index uint64) uint64 {
	index = s.neededByReceivers(index)
	if s.isLeader() && !s.budget.ledger.LogsFull() {
		s.node.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
			if silence := s.network.silence(id); silence >= 0 && silence < s.cfg.ElectionTimeoutMin && !s.prefersSnapshot(id, pr) {
				index = min(index, max(pr.Match, pr.PendingSnapshot))
			}
		})
	}
	if index < s.storage.First {
		return 0
	}
	return index
}

// written tells the budget about a durable write.
func (s *snapshotter) written(ctx actor.Context, w *logWrite) {
	if w.first != 0 && (s.forBudget.reclaiming || s.budget.account.MustCompact()) {
		s.releaseFiles(ctx)
	}
	s.budget.written(w, s.bytes)
	if w.own && s.forBudget.reclaiming {
		s.forBudget.reclaiming = false
		s.budget.reclaimed()
	}
}

// pauseForBudget delays the next snapshot for the budget after one has failed.
func (s *snapshotter) pauseForBudget(ctx actor.Context) {
	s.forBudget.reclaiming, s.forBudget.retryAt = false, s.env.Boot()+snapshotPause
	s.forBudget.alarm.Set(ctx, s.forBudget.retryAt, &budgetDue{})
	s.budget.account.SetFailing(true)
}
