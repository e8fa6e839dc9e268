package raftactor

import (
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// A new commit index usually goes with the next write, because Raft finds it again after a restart.
// This file has the exceptions.

// heldEntries are committed entries that are not applied before a commit index is durable, a
// checkpoint has made room, and the portion before them is applied.
type heldEntries struct {
	message *raftpb.Message // a MsgStorageApply
	commit  uint64          // 0: they only wait for the entries before them
	applied uint64          // the index up to which the state machine must have reported
}

// applyWhenDurable applies committed entries. A configuration change waits until the commit index
// on disk covers it. Otherwise a restart would bring back the configuration before it, and finding
// the commit index again would take the votes of replicas that may no longer exist.
func (g *group) applyWhenDurable(ctx actor.Context, m *raftpb.Message) {
	var change uint64
	for _, e := range m.GetEntries() {
		if e.GetType() != raftpb.EntryNormal {
			change = e.GetIndex()
		}
	}
	for m != nil {
		next := heldEntries{commit: change, applied: g.writes.portions.end}
		next.message, m = g.writes.portions.cut(m)
		if len(g.writes.held) == 0 && g.mayApply(next) {
			g.apply(ctx, next.message)
			continue
		}
		g.writes.held = append(g.writes.held, next)
		g.writes.writeCommit(ctx, change)
	}
}

func (g *group) mayApply(h heldEntries) bool {
	return h.applied <= g.applied && h.commit <= g.writes.durableCommit && !g.snapshots.holdsEntries()
}

// applyHeld applies the held entries that no longer have to wait.
func (g *group) applyHeld(ctx actor.Context) {
	w := &g.writes
	if len(w.held) > 0 && w.installing() > 0 {
		g.skipHeld()
	}
	for len(w.held) > 0 && g.mayApply(w.held[0]) {
		m := w.held[0].message
		w.held = slices.Delete(w.held, 0, 1)
		g.apply(ctx, m)
	}
}

// skipHeld drops the held entries, because the leader's snapshot that is being installed contains their results.
// RawNode gets their responses all the same, or it would count them against its limit for ever.
func (g *group) skipHeld() {
	for _, h := range g.writes.held {
		for _, response := range h.message.GetResponses() {
			g.step(response)
		}
	}
	g.writes.held = nil
}

// writeCommit writes a commit index, unless a write that was submitted before covers it.
func (w *logWriter) writeCommit(ctx actor.Context, index uint64) {
	if index <= w.hard.GetCommit() {
		return
	}
	w.hard = &raftpb.HardState{Term: new(w.hard.GetTerm()), Vote: new(w.hard.GetVote()), Commit: new(index)}
	w.submit(ctx, &logWrite{}, logstore.GroupWrite{Group: w.cfg.Group, HardState: w.hard})
}

// commitUnwritten reports whether the commit index still has to be written.
func (w *logWriter) commitUnwritten() bool {
	return w.view.Commit > w.hard.GetCommit() && !w.diskFull
}

// writeIdleCommit writes the commit index of a group that has written nothing for a heartbeat
// interval. Without it, a restarted replica would take its last entries for uncommitted ones, and
// let a leader that has lost them replace them silently.
func (w *logWriter) writeIdleCommit(ctx actor.Context) {
	if w.commitUnwritten() && len(w.queue) == 0 && w.ticks > w.lastWritten+uint64(w.cfg.heartbeatTicks()) {
		w.writeCommit(ctx, w.view.Commit)
	}
}
