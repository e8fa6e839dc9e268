package raftwiring

import (
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/eventstream"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// LoadGenerations reads the generations of the peers. It fails if a peer has refused this data directory before.
func (g *Group) LoadGenerations(file joining.GenerationsFile) (*joining.Generations, error) {
	generations, err := joining.LoadGenerations(file)
	if err != nil {
		return nil, err
	}
	if err := generations.Check(processInfo(g.Store.Identity())); err != nil {
		return nil, fmt.Errorf("%w: %s", err, adviceForOldCopy(g.DataDir))
	}
	return generations, nil
}

// WatchRefusals calls fail, from any goroutine, if the node must stop because its data directory is an old copy, or because
// its release is too old for the cluster.
func (g *Group) WatchRefusals(fail func(error)) *eventstream.Subscription {
	return g.System.EventStream.Subscribe(func(event any) { g.onPeerRefused(event, fail) })
}

// onPeerRefused stops the node if a peer reports that this node's release is too old or its data directory an old copy. Such a peer exchanged no messages
// with this node, so nothing was acknowledged on the basis of the old copy. The remote calls it on its own goroutines.
func (g *Group) onPeerRefused(event any, fail func(error)) {
	refused, ok := event.(*remote.PeerRefusedEvent)
	if !ok || !refused.ByPeer {
		return
	}
	if refused.Code == transport.CodeTooOld && g.mayStopNode(refused) {
		fail(fmt.Errorf("node %d at %s refuses this node: %s", refused.NodeID, refused.RemoteAddress, refused.Reason))
	}
	if refused.Code != transport.CodeOutdated || !g.mayStopNode(refused) {
		return
	}
	if err := g.Generations.Refuse(processInfo(g.Store.Identity())); err != nil {
		g.System.Log().Named("node").Warn("recording the refusal of this data directory failed", zap.Error(err))
	}
	fail(fmt.Errorf("node %d at %s refuses this node: %s: %s", refused.NodeID, refused.RemoteAddress, refused.Reason, adviceForOldCopy(g.DataDir)))
}

// processInfo returns the identity of this process as its peers see it.
func processInfo(id logstore.Identity) *actors.PeerInfo {
	return &actors.PeerInfo{NodeID: id.NodeID, DirectoryID: id.DirectoryID, Generation: id.Generation, PreviousGeneration: id.PreviousGeneration}
}

func adviceForOldCopy(dataDir string) string {
	return fmt.Sprintf("its data directory is an old copy and lacks writes that it acknowledged; remove everything in %s except the certificates and start the node again: "+
		"it then joins as a new replica", dataDir)
}

// mayStopNode reports whether a refusal by this peer may stop the node: only if it is a configured peer or a member of the group.
func (g *Group) mayStopNode(refused *remote.PeerRefusedEvent) bool {
	if slices.Contains(g.Config.Peers, refused.RemoteAddress) {
		return true
	}
	ref := g.Store.State(g.Name).Snapshot
	if ref == nil {
		return false
	}
	voters, learners, err := members.OfSnapshot(ref)
	return err == nil && slices.ContainsFunc(slices.Concat(voters, learners), func(p raftactor.Peer) bool { return p.NodeID == refused.NodeID })
}
