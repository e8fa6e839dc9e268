package replica

import (
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// The node's checkup decides whose disk is slow. appendAndSync gives it the times, and this file acts on its verdict.
//
// A follower with a slow disk is sidelined: it is kept out of the in-sync set, but goes on copying. So its syncs keep
// showing whether the disk has recovered, and it can return quickly when the minimum needs it.

// sidelineSlowDisks reports whether any follower is sidelined. A follower leaves only once an append waits for it, so
// an idle log keeps all its replicas in sync.
func (fs *feeds) sidelineSlowDisks(ctx actor.Context) bool {
	for _, f := range fs.all {
		switch isSpare := fs.l.node.disks.IsSlow(f.Node) && fs.canSpare(f); {
		case isSpare && (!fs.isRequired(f) || f.state == copying && f.end.Offset < fs.l.tail.Offset):
			f.isSidelined = true
		case !isSpare && f.isSidelined:
			f.isSidelined = false
			fs.tell(ctx, f) // the watermark has to hear where its log ends
		}
	}
	return slices.ContainsFunc(fs.all, func(f *feed) bool { return f.isSidelined })
}

// canSpare reports whether the partition has its minimum on quick disks without a slow follower. Nodes that drain don't
// count, so that the follower is back before they stop.
func (fs *feeds) canSpare(slow *feed) bool {
	l := fs.l
	required, canWrite := l.Required()
	if !canWrite || !l.disk.isFiles || l.node.disks.IsSlow(l.Self().Node) {
		return false
	}
	if _, p := l.partitionMetadata(); slices.Contains(p.GetMove().GetTarget(), slow.Node) { // the move may be waiting for it
		return false
	}
	count := 0
	for _, p := range required {
		f := fs.find(p.Node) // nil for the leader
		works := f == nil || !f.isLagging && f.room == logpb.Room_ROOM_ENOUGH
		if works && !l.node.disks.IsSlow(p.Node) && !l.node.view.Table().State.Node(p.Node).GetDrain() {
			count++
		}
	}
	return count >= l.minimum
}

// CatchingUp implements topic.Replica. The controller replaces a replica whose reported progress stands still, as that of
// a sidelined follower does whenever the log is idle. So such reports don't begin, and only earlier ones are kept current.
func (g inSyncPolicy) CatchingUp(p topic.Peer, offset, goal uint64) {
	if f := g.feeds.find(p.Node); f != nil && f.isSidelined {
		if _, record := g.feeds.l.partitionMetadata(); record == nil || record.CopyOn(p.Node).GetProgress() == nil {
			return
		}
		offset = f.end.Offset
	}
	g.Replica.CatchingUp(p, offset, goal)
}
