package raftactor

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// waitOut handles a shortage that keeps the replica from reading or importing its state. Nothing is wrong
// with its files, so it starts again from them until that succeeds.
func (g *group) waitOut(ctx actor.Context, err error) {
	first := g.shortage == ""
	g.shortage = strings.ToValidUTF8(err.Error(), "?")
	if checkpoint.LacksSpace(err) {
		g.storeFailed(ctx, fmt.Errorf("%w: %w", logstore.ErrNoSpace, err))
		return
	}
	if first {
		g.log.Warn("the replica waits for a shortage to pass", zap.Error(err))
	}
	g.meter.Reopened.Add(1)
	g.startAgain(ctx)
}

// saveFailed ends the attempt to save a snapshot or a checkpoint. A full disk makes the replica short of
// room at once, because only deletes help. Any other shortage does so once it has outlasted a second attempt.
func (s *snapshotter) saveFailed(ctx actor.Context, err error) {
	lasts := s.failure != "" && errors.Is(err, checkpoint.ErrPostponed)
	s.budget.account.SetNoRoom(lasts || checkpoint.LacksSpace(err))
	err = checkpoint.Postpone(err)
	s.failure, s.postponed = err.Error(), errors.Is(err, checkpoint.ErrPostponed) && !checkpoint.LacksSpace(err)
	s.takeFailed(ctx, err)
}

// retryPostponed repeats that attempt after a pause, even if no further entry arrives.
func (s *snapshotter) retryPostponed(ctx actor.Context) {
	switch {
	case !s.postponed || s.settling || s.writes.movesSnapshot():
	case s.env.Boot() < s.forBudget.retryAt:
		s.forBudget.alarm.Set(ctx, s.forBudget.retryAt, &budgetDue{})
	default:
		s.take(ctx)
	}
}

// handOverTime is for how long a leader that is short of room lets a state on disk grow. The hosting needs much less
// to move the leadership. If it can't, the leader must keep its memory for deletes.
const handOverTime = 10 * time.Second

// room is what a replica knows about the shortages in its group.
type room struct {
	voters     []uint64
	short      map[uint64]uint64 // the nodes of the other voters that are short of room, by replica id
	shortSince time.Duration     // when this leader first found itself short; 0 if it isn't
	followedAt time.Duration     // when this replica last found that it doesn't lead
	announced  bool              // the others may think that this replica is short
	spared     bool              // the leader has a majority with room without this replica
	fitted     uint64            // the size of the state before the disk was spent, or of the last snapshot that was installed
	peak       uint64            // the largest size of the state since a leader last had no voter that is short of room
}

func (r *room) setVoters(voters []uint64) {
	r.voters = voters
	maps.DeleteFunc(r.short, func(id, _ uint64) bool { return !slices.Contains(voters, id) })
}

// hear notes whether another replica is short of room, and reports whether that is news.
func (r *room) hear(peer *actors.PeerInfo, short bool) bool {
	id := peer.Replica()
	switch {
	case short == (r.short[id] != 0) || !slices.Contains(r.voters, id):
		return false
	case !short:
		delete(r.short, id)
	case r.short == nil:
		r.short = map[uint64]uint64{id: peer.NodeID}
	default:
		r.short[id] = peer.NodeID
	}
	return true
}

// countRoom tells the account how many voters have room. A silent one has none. But followers don't hear each other,
// so a replica expects the best until it has led for a while.
func (a *accounting) countRoom(n *network) {
	r, now, timeout := &a.room, n.env.Boot(), nodeSilenceTimeouts*n.cfg.ElectionTimeoutMin
	spare, shortNode := len(r.voters)-(len(r.voters)/2+1), uint64(0)
	if !n.isLeader() {
		r.followedAt, r.shortSince = now, 0
		a.account.SetVoters(spare, 0)
		return
	}
	for _, id := range r.voters {
		switch silence := n.silence(id); {
		case (silence < 0 || silence > timeout) && now-r.followedAt > timeout:
			spare--
		case r.short[id] != 0:
			spare, shortNode = spare-1, r.short[id]
		}
	}
	switch {
	case !a.account.Short():
		r.shortSince = 0
	case r.shortSince == 0:
		r.shortSince = now
	case a.usage.OnDisk && now-r.shortSince > handOverTime:
		spare = min(spare, 0)
	}
	a.account.SetVoters(spare, shortNode)
}
