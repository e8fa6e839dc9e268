package raftactor

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// snapshotter takes snapshots of the state machine, sends them to followers, and installs those of the leader. The data travels between the snapshot
// actors of the nodes, before the Raft message.
type snapshotter struct {
	*groupState
	network   *network
	writes    *logWriter
	proposals *proposals
	senders   *senders

	taking     bool
	waiters    []*actor.PID  // clients that asked for a snapshot
	failed     uint64        // the applied index at the last failure; the next attempt comes a threshold later
	failure    string        // why the machine or the disk failed in the last attempt
	bytes      uint64        // of the entries that were applied since the last attempt
	entryBytes uint64        // the mean size of the entries before the last snapshot
	large      bool          // the snapshot in progress is taken because of these bytes
	freeing    bool          // the log before the last snapshot is being removed, because the disk is full
	last       time.Duration // when the last one became durable; 0: before this instance
	replay     replayClock

	forBudget budgetSnapshots
	postponed bool // the last attempt has met a shortage other than a full disk
	settling  bool // the applier has not freed the changes of the last checkpoint yet

	wipeIndex uint64 // the highest index that this instance was asked to wipe

	tokens       uint64
	sends        snapshots.Sends
	receivers    map[uint64]receiver // by replica id
	renewals     renewals
	failedOffers map[uint64]failedOffer // by replica id
	verifying    *raftpb.Message        // the leader's snapshot whose file is being checked

	fallback *fallback // outlives an instance
}

func (s *snapshotter) reset() {
	*s = snapshotter{groupState: s.groupState, network: s.network, writes: s.writes, proposals: s.proposals, senders: s.senders, fallback: s.fallback}
}

func (s *snapshotter) idle() bool { return !s.taking && s.sends.Idle() && s.verifying == nil }

// request takes a snapshot for a client.
func (s *snapshotter) request(ctx actor.Context, r request) {
	if len(s.waiters) >= maxWaitingRequests {
		s.meter.Busy.Add(1)
		s.fail(ctx, r.from, consensus.CodeBusy, "%d requests wait for a snapshot", maxWaitingRequests)
		return
	}
	s.waiters = append(s.waiters, r.from)
	s.take(ctx)
}

// takeIfDue takes a snapshot after a number of entries or bytes. It does so earlier if the last one can't be read, or if the disk is full.
func (s *snapshotter) takeIfDue(ctx actor.Context) {
	since, threshold := max(s.snapshotIndex(), s.failed), s.cfg.SnapshotThreshold
	large := s.bytes >= s.cfg.SnapshotLogBytes
	if s.budget.usage.OnDisk {
		s.checkpointIfDue(ctx)
	} else if s.waitsForLog() {
		large, threshold = false, math.MaxUint64
	}
	if s.fallback != nil || s.diskFull || large {
		threshold = 1
	}
	if s.diskFull && (s.applied < s.view.Commit || s.freeLog(ctx)) {
		return
	}
	if s.diskFull && s.applied <= since {
		s.diskFull = false // nothing is left to free
	}
	if s.applied >= since && s.applied-since >= threshold && !s.taking {
		s.large = large
		s.take(ctx)
	}
	s.followBudget(ctx)
	s.retryPostponed(ctx)
}

func (s *snapshotter) take(ctx actor.Context) {
	if !s.taking {
		s.postponed = false
		s.taking = true
		ctx.Send(s.applier, &applier.Capture{Instance: s.instance})
	}
}

// captured saves a snapshot of the state machine. The results of all entries up to its index have arrived, and none of a later entry. So
// configuration and address book belong to that index, unless a leader's snapshot has replaced them.
func (s *snapshotter) captured(ctx actor.Context, m *applier.Captured) {
	s.entryBytes = cmp.Or(s.bytes/max(s.applied-min(s.applied, s.snapshotIndex()), 1), s.entryBytes)
	s.bytes = 0
	s.replay.restart(s.env.Boot())
	switch {
	case m.Err != nil:
		s.failure = m.Err.Error()
		s.takeFailed(ctx, fmt.Errorf("snapshot of the machine: %w", m.Err))
	case m.Index <= s.snapshotIndex() && (m.Checkpoint == nil || !s.replacesFile(m.Index)):
		s.taken(ctx)
	case m.Index < s.config.Index:
		s.takeFailed(ctx, fmt.Errorf("a leader's snapshot at index %d came first", s.config.Index))
	default:
		ctx.Request(s.cfg.Store.Snapshots, &snapshots.Save{Data: m.Data, Checkpoint: m.Checkpoint, Ref: logstore.SnapshotRef{
			Group: s.cfg.Group, Index: m.Index, Term: m.Term, ConfState: s.config.State, Peers: wire.EncodePeers(s.config.Peers()),
		}})
	}
}

// saved makes the log start at a snapshot whose file is durable.
func (s *snapshotter) saved(ctx actor.Context, m *snapshots.Saved) {
	if s.phase != running || !s.taking || m.Ref.Group != s.cfg.Group {
		return
	}
	if m.Err != nil {
		s.saveFailed(ctx, m.Err)
		return
	}
	if m.Ref.Index <= s.snapshotIndex() && (!m.Ref.IsCheckpoint() || !s.replacesFile(m.Ref.Index)) || m.Ref.Index <= s.writes.installing() {
		s.takeFailed(ctx, errors.New("a leader's snapshot came first"))
		return
	}
	ref := m.Ref
	a := &logWrite{own: true, ref: &ref}
	write := logstore.GroupWrite{Group: s.cfg.Group, Snapshot: &ref, Compact: s.compactTo(ref.Index), HardState: s.writes.hardState(a)}
	if write.Compact > 0 {
		a.first = write.Compact + 1
	}
	s.writes.submit(ctx, a, write)
}

func (s *snapshotter) taken(ctx actor.Context) {
	s.settle(ctx)
	s.meter.Snapshots.Add(1)
	s.failure = ""
	s.taking, s.large, s.diskFull = false, false, false
	waiters := s.waiters
	s.waiters = nil
	for _, w := range waiters {
		s.reply(ctx, w, &consensus.SnapshotTaken{Index: s.snapshotIndex()})
	}
}

func (s *snapshotter) takeFailed(ctx actor.Context, err error) {
	s.log.Warn("snapshot not taken", zap.Error(err))
	s.pauseForBudget(ctx)
	s.settle(ctx)
	s.taking, s.large, s.failed, s.diskFull = false, false, s.applied, false
	waiters := s.waiters
	s.waiters = nil
	for _, w := range waiters {
		s.fail(ctx, w, consensus.CodeDropped, "snapshot not taken: %v", err)
	}
}

func (s *snapshotter) abandon(ctx actor.Context, code consensus.Code) {
	waiters := s.waiters
	s.waiters = nil
	for _, w := range waiters {
		s.fail(ctx, w, code, "this replica stopped before the snapshot was taken")
	}
}

// send sends the data of a snapshot to a follower. The Raft message follows when the follower has all data on disk, because it replaces log and
// configuration at once.
func (s *snapshotter) send(ctx actor.Context, m *raftpb.Message) {
	to := m.GetTo()
	// RawNode ignores these fields of a MsgSnap. The follower checks them for a conflict.
	m.Index, m.LogTerm = new(s.termStart), new(s.view.Term)
	if s.fallback != nil { // this one can't be read, and the next one is about to be taken
		s.node.ReportSnapshot(to, raft.SnapshotFailure)
		return
	}
	ref, err := wire.DecodeSnapshot(s.cfg.Group, m.GetSnapshot())
	receiver := s.pid(to, actors.NameSnapshots)
	if err != nil || receiver == nil {
		s.meter.NoRoute.Add(1)
		s.node.ReportSnapshot(to, raft.SnapshotFailure)
		return
	}
	if s.withholds(to, ref.Size) {
		s.node.ReportSnapshot(to, raft.SnapshotFailure)
		return
	}
	if !s.config.CanStartFrom(ref, to) { // it can from a new one
		s.node.ReportSnapshot(to, raft.SnapshotFailure)
		s.take(ctx)
		return
	}
	if ref.Size == 0 {
		s.network.send(ctx, s.network.withInstances([]*raftpb.Message{m}))
		s.node.ReportSnapshot(to, raft.SnapshotFinish)
		return
	}
	s.tokens++
	sending := &snapshots.Sending{Token: s.tokens ^ s.instance, Term: s.view.Term, Ref: ref, Message: m}
	s.sends.Begin(sending)
	s.log.Info("sending snapshot", zap.Uint64("to", to), zap.Uint64("index", ref.Index), zap.Uint64("bytes", ref.Size))
	ctx.Request(s.cfg.Store.Snapshots, &snapshots.Send{Ref: *ref, To: receiver, Token: sending.Token, Percent: &sending.Percent})
}

// sent sends the Raft message of a snapshot whose data has arrived.
func (s *snapshotter) sent(ctx actor.Context, m *snapshots.Sent) {
	if s.phase != running {
		return
	}
	done := s.sends.End(m.Token)
	if done == nil || !s.isLeader() || done.Term != s.view.Term {
		return
	}
	to := done.Message.GetTo()
	if m.Err != nil {
		s.log.Warn("snapshot not sent", zap.Uint64("to", to), zap.Uint64("index", done.Ref.Index), zap.Error(m.Err))
		s.node.ReportSnapshot(to, raft.SnapshotFailure)
		s.offerFailed(to, done.Ref.Size)
		if isDamage(m.Err) && done.Ref.Index == s.snapshotIndex() {
			s.renew(ctx, to)
		}
	} else {
		s.meter.Sent.Add(1)
		if done.Ref.IsCheckpoint() {
			done.Message.Snapshot = wire.EncodeSnapshot(&m.Ref)
		}
		s.sends.Received(done, s.env.Boot())
		s.noteReceiver(to, done.Ref.Index)
		s.network.send(ctx, s.network.withInstances([]*raftpb.Message{done.Message}))
		s.node.ReportSnapshot(to, raft.SnapshotFinish)
	}
	s.scheduleFlush(ctx)
}

// storeMissing handles a restart of the snapshot actor, which has forgotten all requests.
func (s *snapshotter) storeMissing(ctx actor.Context) {
	if s.taking {
		s.takeFailed(ctx, errors.New("the snapshot actor is not running"))
	}
	for _, id := range s.sends.Cancel() {
		s.node.ReportSnapshot(id, raft.SnapshotFailure)
	}
	s.scheduleFlush(ctx)
}

// receive checks the file of a leader's snapshot. It reports whether the message can be given to RawNode at once, because there is no file or RawNode
// will ignore the message.
func (s *snapshotter) receive(ctx actor.Context, m *raftpb.Message) bool {
	ref, err := wire.DecodeSnapshot(s.cfg.Group, m.GetSnapshot())
	if err != nil {
		return false
	}
	if ref.Size == 0 || m.GetTerm() < s.view.Term || ref.Index <= s.view.Commit {
		return true
	}
	s.verifying = m
	ctx.Send(s.applier, &applier.Verify{Instance: s.instance, Ref: ref})
	return false
}

// verified returns the leader's message whose file was checked, nil if the file can't be read or a later message has come.
func (s *snapshotter) verified(m *applier.Verified) *raftpb.Message {
	message := s.verifying
	if message == nil || message.GetSnapshot().GetMetadata().GetIndex() != m.Ref.Index {
		return nil
	}
	s.verifying = nil
	if m.Err != nil {
		s.refuse("snapshot_data", message.GetFrom(), zap.Uint64("index", m.Ref.Index), zap.Error(m.Err))
		return nil
	}
	return message
}

// install adds the leader's snapshot that RawNode has accepted to a write.
func (s *snapshotter) install(snapshot *raftpb.Snapshot, a *logWrite) {
	ref, err := wire.DecodeSnapshot(s.cfg.Group, snapshot)
	if err == nil {
		err = s.config.Reset(ref)
	}
	if err != nil {
		panic(fmt.Sprintf("raftactor: the guard accepted a snapshot that can't be decoded: %v", err))
	}
	s.senders.roster.Set(&s.config)
	s.peers.SetMembers(s.config.Peers())
	a.ref, a.install = ref, true
	a.first, a.last = ref.Index+1, ref.Index
	s.view.Last = ref.Index
	s.log.Info("installing snapshot", zap.Uint64("index", ref.Index), zap.Uint64("term", ref.Term), zap.Uint64s("voters", s.config.State.GetVoters()))
}

// restored continues after the state machine was restored from the leader's snapshot.
func (s *snapshotter) restored(ctx actor.Context, m *applier.Restored) {
	if !s.writes.restored(m.Ref.Index) {
		return
	}
	s.applied = max(s.applied, m.Ref.Index)
	s.bytes, s.budget.room.fitted = 0, 0
	s.replay.restart(s.env.Boot())
	s.proposals.snapshotRestored(ctx)
	s.meter.Applied.Set(float64(s.applied))
	s.events.publish(ctx, &consensus.Restored{Group: s.cfg.Group, Index: m.Ref.Index})
	s.writes.release(ctx)
	s.imported(ctx, m.Checkpoint)
}

// minSnapshotLogBytes is the lowest value to which a small disk reduces SnapshotLogBytes.
const minSnapshotLogBytes = 1 << 20

// limitLogBytes makes snapshots more frequent, so that the log doesn't fill the disk again: the log has about twice the size of the entries between
// two snapshots.
func (s *snapshotter) limitLogBytes() {
	if sized, ok := s.cfg.Store.Reader.(logstore.Sized); ok {
		if file := sized.Size().File; file > 0 {
			s.cfg.SnapshotLogBytes = min(s.cfg.SnapshotLogBytes, max(file/8, minSnapshotLogBytes))
		}
	}
}

// freeLog removes all entries that the last snapshot contains, to free space on a full disk. Followers that are a little behind then need a snapshot.
// It reports whether that is in progress.
func (s *snapshotter) freeLog(ctx actor.Context) bool {
	index := s.sends.Needed(s.snapshotIndex())
	if s.freeing || index < s.storage.First {
		return index >= s.storage.First
	}
	s.freeing = true
	s.writes.submit(ctx, &logWrite{first: index + 1}, logstore.GroupWrite{Group: s.cfg.Group, Compact: index})
	return true
}

// compactTo returns the index up to which the log can be removed once there is a snapshot at the given one, or 0. What stays are the entries that
// followers need which are a little behind or receive a snapshot, and those after the previous snapshot, in case the new one can't be read.
func (s *snapshotter) compactTo(index uint64) uint64 {
	trailing := s.cfg.SnapshotTrailing
	switch {
	case s.diskFull:
		trailing = 0
	case s.budget.account.MustCompact() || s.forBudget.reclaiming:
		return s.compactForBudget(index)
	case s.budget.usage.OnDisk:
		trailing = s.trailingForCheckpoint(index)
	case s.large: // about a tenth of the bytes
		trailing = min(trailing, (index-s.snapshotIndex())/10)
	}
	if previous := s.previous(); previous != nil && !s.diskFull {
		index = min(index, previous.Index+trailing)
	}
	if index = s.sends.Needed(index); !s.diskFull && s.isLeader() {
		index = s.neededToCatchUp(index)
	}
	if index = s.neededByBackups(index - min(index, trailing)); index < s.storage.First {
		return 0
	}
	return index
}

// neededByBackups lowers an index to the last entry that no backup waits for. A log that is larger than
// the state isn't kept for them, because a snapshot then costs less.
func (s *snapshotter) neededByBackups(index uint64) uint64 {
	if s.diskFull || s.budget.logBytes > max(s.budget.stateBytes, s.cfg.SnapshotLogBytes) {
		return index
	}
	return s.retention.Unneeded(s.cfg.Group, index)
}

// previous returns the snapshot that the log starts at now, nil if it has no file.
func (s *snapshotter) previous() *logstore.SnapshotRef {
	switch {
	case s.budget.usage.OnDisk: // its file is removed
		return nil
	case s.fallback != nil:
		return s.fallback.base
	case s.storage.Ref == nil || s.storage.Ref.Size == 0:
		return nil
	}
	return s.storage.Ref
}
