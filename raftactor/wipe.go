package raftactor

import (
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

// wipe takes the next step of a wipe. Once the log begins after the index, the snapshot actor takes over
// and answers. No step needs a tick or another replica, so a quiesced group stays quiesced.
func (s *snapshotter) wipe(ctx actor.Context, from *actor.PID, m *wiping.Replica) {
	waits := s.dropLogThrough(ctx, m.Index)
	if waits == "" && m.Index > s.wipeIndex {
		waits = "the replica has begun to wipe its files"
	}
	s.wipeIndex = max(s.wipeIndex, m.Index)
	if waits != "" {
		s.reply(ctx, from, wiping.WaitingFor(waits))
		return
	}
	ctx.RequestWithCustomSender(s.cfg.Store.Snapshots, &snapshots.Wipe{Group: s.cfg.Group, Index: m.Index}, from)
}

// dropLogThrough works towards a log that begins after an index, and returns what it waits for. Followers
// and restore points that still need those entries get a snapshot instead.
func (s *snapshotter) dropLogThrough(ctx actor.Context, index uint64) (waits string) {
	switch {
	case s.phase == halted:
		return "the replica has halted" // its reason may quote the app's data
	case s.phase != running || s.loading:
		return "the replica is starting"
	case s.applied < index:
		return fmt.Sprintf("the replica has applied %d of %d entries", s.applied, index)
	case s.fallback != nil: // the earlier snapshot and the log are all that it can start from
		return "the replica's last snapshot is damaged, and the next entry replaces it"
	case s.snapshotIndex() < index:
		if s.env.Boot() < s.forBudget.retryAt {
			return "the replica's last attempt at a snapshot has failed"
		}
		if !s.settling && !s.writes.movesSnapshot() {
			s.take(ctx)
		}
		return "the replica is taking a snapshot"
	case s.storage.First > index:
		return ""
	case s.retention.IsKept(s.cfg.Group):
		return "a backup is reading the log"
	case s.neededByReceivers(index) < index: // later transfers begin after the index
		return "a follower is catching up from an earlier snapshot"
	}
	if !slices.ContainsFunc(s.writes.queue, func(w *logWrite) bool { return w.first > index }) {
		s.writes.submit(ctx, &logWrite{first: index + 1}, logstore.GroupWrite{Group: s.cfg.Group, Compact: index})
	}
	return "the replica is compacting its log"
}
