package raftactor

import (
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// A machine whose state is on disk takes checkpoints in place of snapshots. They take the same way
// through the snapshotter, but cost only what has changed. See package checkpoint.

const (
	// A checkpoint is due when the log since the last one has checkpointLogBytes more than
	// checkpointLogFactor times the changes. That bounds what a restart replays.
	checkpointLogBytes  = 2 << 20
	checkpointLogFactor = 4
	// checkpointChanges bounds the trees of changes in memory, in which each change costs more as they
	// grow. At twice as many, entries wait.
	checkpointChanges = 8192
	// freedBytes is the least that deletes must free before they alone cause a checkpoint.
	freedBytes = 256 << 10
	// trailingBytes is what stays of the log before a checkpoint while no member lacks more.
	trailingBytes = 1 << 20
)

// storeChanged says that the store of checkpoints has found damage, or was enabled.
type storeChanged struct{}

// IgnoreDeadLetterLogging keeps protoactor quiet about a group that has just stopped.
func (*storeChanged) IgnoreDeadLetterLogging() {}

// openCheckpoints takes over the group's state file from any earlier instance. If the file is ahead
// of the log's snapshot, as after a crash, it writes that to the log and reports true.
func (g *group) openCheckpoints(ctx actor.Context, state logstore.GroupState) (writing bool, err error) {
	store := checkpoint.Of(g.cfg.Store.Files)
	if g.checkpoints = nil; store == nil || !g.ofKind {
		return false, nil
	}
	root, self := ctx.ActorSystem().Root, ctx.Self()
	if g.checkpoints, err = store.Open(g.cfg.Group, func() { root.Send(self, &storeChanged{}) }); err != nil {
		return false, fmt.Errorf("open the state file: %w", err)
	}
	last, err := g.checkpoints.Last()
	if errors.Is(err, checkpoint.ErrPostponed) { // the applier meets any other error again if it needs the file
		return false, err
	}
	ref := state.Snapshot
	if last == nil || ref == nil || last.Ref.Index < ref.Index || last.Ref.Index == ref.Index && ref.IsCheckpoint() {
		return false, nil
	}
	if term, _ := g.cfg.Store.Reader.Term(g.cfg.Group, last.Ref.Index); term != last.Ref.Term {
		return false, nil // it is not of this log
	}
	g.phase = creating
	write := logstore.GroupWrite{Group: g.cfg.Group, Snapshot: last.Ref}
	ctx.Request(g.cfg.Store.Writer, &logstore.Write{GroupWrite: write, Token: g.writes.nextToken()})
	return true, nil
}

// applierStopped halts the replica, unless the cause is a shortage.
func (g *group) applierStopped(ctx actor.Context, m *applier.Stopped) {
	if errors.Is(m.Err, checkpoint.ErrPostponed) {
		g.waitOut(ctx, m.Err)
		return
	}
	g.haltOrRebuild(ctx, m.Reason, m.Err)
}

// imported makes the log begin at the checkpoint that was made of its snapshot, whose file is then
// removed. ref is nil if none was made.
func (s *snapshotter) imported(ctx actor.Context, ref *logstore.SnapshotRef) {
	if ref != nil && s.replacesFile(ref.Index) && !s.writes.movesSnapshot() {
		s.writes.submit(ctx, &logWrite{ref: ref}, logstore.GroupWrite{Group: s.cfg.Group, Snapshot: ref})
	}
}

// replacesFile reports whether the log begins at a snapshot file of an index.
func (s *snapshotter) replacesFile(index uint64) bool {
	return index == s.snapshotIndex() && s.storage.Ref != nil && s.storage.Ref.Size > 0 && !s.storage.Ref.IsCheckpoint()
}

func (s *snapshotter) checkpointIfDue(ctx actor.Context) {
	u := s.budget.usage
	due := s.budget.account.MustCheckpoint() || s.budget.account.NoRoom() ||
		u.Changes >= s.changesLimit() || s.bytes >= u.Unwritten+s.allowedLog(checkpointLogBytes+(checkpointLogFactor-1)*u.Unwritten)
	switch {
	case !due || s.taking || s.settling || s.writes.movesSnapshot():
	case s.applied <= s.snapshotIndex() && !s.replacesFile(s.applied): // the log is being replayed
	case s.env.Boot() < s.forBudget.retryAt:
		s.forBudget.alarm.Set(ctx, s.forBudget.retryAt, &budgetDue{})
	default:
		s.take(ctx)
	}
}

// allowedLog lowers a size of the log on a disk that is nearly full. The logs of many small partitions would
// otherwise keep it short of room after their states were deleted.
func (s *snapshotter) allowedLog(bytes uint64) uint64 {
	if s.checkpoints.NearReserve() {
		return bytes / 8
	}
	return bytes
}

func (s *snapshotter) changesLimit() int {
	return s.low.Int(lowered.CheckpointChanges, checkpointChanges)
}

// checkpointFrees reports whether so much was deleted that the file should shrink.
func (s *snapshotter) checkpointFrees() bool {
	a := &s.budget
	return a.usage.OnDisk && a.deleted >= max(freedBytes, a.stateBytes/4)
}

// settle is called when the attempt to take a snapshot has ended.
func (s *snapshotter) settle(ctx actor.Context) {
	if s.budget.usage.OnDisk {
		s.settling = true
		ctx.Send(s.applier, &applier.Settle{Instance: s.instance})
	}
}

func (g *group) settled(ctx actor.Context, m *applier.Settled) {
	g.budget.applied(m.Usage, g.snapshots.bytes)
	if g.snapshots.settling {
		g.snapshots.settling = false
		g.budget.account.Checkpointed(m.Usage.Unwritten)
	}
	g.applyHeld(ctx)
	g.scheduleFlush(ctx)
}

// holdsEntries reports whether committed entries must wait for a checkpoint. They stay in the log
// meanwhile, and a leader's callers wait until it answers that it is busy.
func (s *snapshotter) holdsEntries() bool {
	u, factor := s.budget.usage, 2
	if s.budget.account.NoRoom() { // deletes must get through
		factor = 8
	}
	return u.OnDisk && (s.budget.account.MustWait() || u.Changes >= factor*s.changesLimit()) &&
		(s.applied > s.snapshotIndex() || s.taking || s.settling)
}

// trailingForCheckpoint returns how many entries stay before a checkpoint. A leader keeps those
// that a member lacks while they cost less than a snapshot for it would.
func (s *snapshotter) trailingForCheckpoint(index uint64) uint64 {
	entry := max(s.entryBytes, 1)
	trailing := min(s.cfg.SnapshotTrailing, s.allowedLog(trailingBytes)/entry)
	if !s.isLeader() {
		return trailing
	}
	s.node.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		bytes := s.budget.stateBytes / 2
		if silence := s.network.silence(id); silence >= 0 && silence < s.cfg.ElectionTimeoutMin {
			bytes = max(bytes, min(s.cfg.SnapshotTrailing*entry, s.cfg.SnapshotLogBytes))
		}
		trailing = max(trailing, min(index-min(index, pr.Match), bytes/entry))
	})
	return trailing
}
