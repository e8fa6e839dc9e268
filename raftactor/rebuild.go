package raftactor

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// A replica whose entries or snapshot can't be read halts, and asks its leader for a new snapshot.
// One write makes the log begin at that snapshot. Term, vote and the entries that follow it stay,
// so the replica never has less than it acknowledged, and the group's members need not change.

const (
	rebuildsMax    = 3         // in a row; after that the disk is not trusted
	rebuildsInARow = time.Hour // damage that comes later than this after a rebuild begins a new row
)

var rebuildPauses = backoff.Policy{Min: time.Second, Max: time.Minute}

// rebuild is the state of a damaged replica. It outlives an instance.
type rebuild struct {
	waiting bool          // the replica has halted, and waits for a snapshot
	askAt   time.Duration // the earliest time of the next request
	pause   time.Duration // before that request

	ref   *logstore.SnapshotRef // that is being verified or written
	token uint64                // of its write

	count int           // of the rebuilds in a row
	last  time.Duration // when the last one ended
}

func isDamage(err error) bool {
	var damage *logstore.DamageError
	return errors.As(err, &damage) || errors.Is(err, snapshots.ErrNotFound) || errors.Is(err, stored.ErrDiverged)
}

// haltOrRebuild halts the replica: until it is rebuilt if the cause is damage, otherwise for good.
func (g *group) haltOrRebuild(ctx actor.Context, reason string, cause error) {
	if g.env.Boot()-g.rebuild.last > rebuildsInARow {
		g.rebuild.count = 0
	}
	switch {
	case g.phase == halted:
	case !isDamage(cause):
		g.halt(ctx, reason)
	case g.rebuild.count >= rebuildsMax:
		g.halt(ctx, fmt.Sprintf("%s; it is damaged again after %d rebuilds: replace the disk", reason, rebuildsMax))
	default:
		g.rebuild = rebuild{waiting: true, count: g.rebuild.count, last: g.rebuild.last}
		g.halt(ctx, reason+"; the replica is rebuilt as soon as the others have a leader")
		for _, id := range g.config.Members() { // it asks the leader that it hears
			if id != g.cfg.Replica {
				g.quiescence.sendUnquiesce(ctx, id)
			}
		}
	}
}

// receiveDamaged handles the messages to a damaged replica. It answers none of them, so it neither
// votes nor counts for a quorum.
func (g *group) receiveDamaged(ctx actor.Context, peer *actors.PeerInfo, s *wire.Step) {
	from := peer.Replica()
	g.peers.Hear(from, peer.NodeID, peer.Address, g.env.Boot())
	for _, m := range s.GetMessages() {
		if g.rebuild.ref != nil || !sentByLeader(m.GetType()) || g.view.Check(m, from) != "" {
			continue
		}
		if g.haltAtConflict(ctx, m) {
			return
		}
		if m.GetSnapshot().GetMetadata().GetIndex() <= max(g.view.Commit, g.committedOnDisk()) {
			g.askForSnapshot(ctx, from)
		} else if ref, err := wire.DecodeSnapshot(g.cfg.Group, m.GetSnapshot()); err == nil {
			g.rebuild.ref = ref
			ctx.Send(g.applier, &applier.Verify{Instance: g.instance, Ref: ref})
		}
	}
}

func (g *group) askForSnapshot(ctx actor.Context, leader uint64) {
	r, now := &g.rebuild, g.env.Boot()
	if pid := g.network.replica(leader); pid != nil && now >= r.askAt {
		r.pause = rebuildPauses.After(r.pause)
		r.askAt = now + r.pause
		actors.Send(actors.Control, ctx, pid, &wire.Step{Instance: g.instance, Rebuild: true})
	}
}

// rebuildFrom makes the log begin at the leader's snapshot, if its file is sound.
func (g *group) rebuildFrom(ctx actor.Context, m *applier.Verified) {
	if m.Ref != g.rebuild.ref {
		return
	}
	if m.Err != nil {
		g.log.Warn("the snapshot for the rebuild can't be read", zap.Uint64("index", m.Ref.Index), zap.Error(m.Err))
		g.rebuild.ref = nil
		return
	}
	g.rebuild.token = g.writes.nextToken()
	write := logstore.GroupWrite{Group: g.cfg.Group, Snapshot: m.Ref}
	if term, err := g.cfg.Store.Reader.Term(g.cfg.Group, m.Ref.Index); err == nil && term == m.Ref.Term {
		write.Compact = m.Ref.Index // any other log is replaced as a whole
	}
	ctx.Request(g.cfg.Store.Writer, &logstore.Write{GroupWrite: write, Token: g.rebuild.token})
}

// rebuilt starts the replica from what is durable. If the write failed, it meets the damage again.
func (g *group) rebuilt(ctx actor.Context, m *logstore.Written) {
	if !g.rebuild.waiting || m.Token != g.rebuild.token {
		return
	}
	if ref := g.rebuild.ref; m.Err != nil {
		g.log.Warn("replica not rebuilt", zap.Error(m.Err))
	} else {
		g.log.Warn("damaged replica rebuilt from the leader's snapshot: check the disk", zap.Uint64("index", ref.Index))
		g.meter.Rebuilds.Add(1)
		ctx.Send(g.cfg.Store.Snapshots, &snapshots.Prune{Ref: *ref})
	}
	g.rebuild = rebuild{count: g.rebuild.count + 1, last: g.env.Boot()}
	g.reason = ""
	g.meter.Halted.Set(0)
	g.open(ctx)
}

// renewals are the new snapshots that a leader owes to followers, at most one to each.
type renewals struct {
	open   []renewal
	nextAt time.Duration // the earliest time at which another one begins
}

type renewal struct {
	to    uint64
	index uint64 // that the snapshot must contain
	taken bool   // one attempt to take it was made
}

// renew begins to send a follower a snapshot that is newer than all that the follower has. It
// contains a new entry, so it is sent only if the group has a quorum.
func (s *snapshotter) renew(ctx actor.Context, to uint64) {
	owed := slices.ContainsFunc(s.renewals.open, func(r renewal) bool { return r.to == to })
	if owed || s.sends.InProgress(to) || s.env.Boot() < s.renewals.nextAt || !s.config.Member(to) || !s.proposeEmpty(ctx) {
		return
	}
	s.renewals.open = append(s.renewals.open, renewal{to: to, index: s.view.Last + 1})
	s.renewals.nextAt = s.env.Boot() + rebuildPauses.Min
}

// advanceRenewals takes and sends the snapshots that are owed. After a failure the follower asks again.
func (s *snapshotter) advanceRenewals(ctx actor.Context) {
	var open []renewal
	for _, r := range s.renewals.open {
		switch {
		case !s.isLeader() || s.sends.InProgress(r.to):
		case s.snapshotIndex() >= r.index:
			s.send(ctx, &raftpb.Message{
				Type: raftpb.MsgSnap.Enum(), From: new(s.cfg.Replica), To: new(r.to), Term: new(s.view.Term),
				Snapshot: wire.EncodeSnapshot(s.storage.Ref),
			})
		case s.applied < r.index || s.taking:
			open = append(open, r)
		case !r.taken:
			s.take(ctx)
			r.taken = true
			open = append(open, r)
		}
	}
	s.renewals.open = open
}
