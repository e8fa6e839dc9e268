package node

import (
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// onPeerRefused stops the node if a peer reports that this node's data directory is an old copy. Such a peer exchanged no messages
// with this node, so nothing was acknowledged on the basis of the old copy. The remote calls it on its own goroutines.
func (r *root) onPeerRefused(event any) {
	refused, ok := event.(*remote.PeerRefusedEvent)
	if !ok || !refused.ByPeer || refused.Code != transport.CodeOutdated || !r.mayStopNode(refused) {
		return
	}
	if err := r.generations.Refuse(processInfo(r.storage.Store.Identity())); err != nil {
		r.log.Warn("recording the refusal of this data directory failed", zap.Error(err))
	}
	r.node.fail(fmt.Errorf("node %d at %s refuses this node: %s: %s", refused.NodeID, refused.RemoteAddress, refused.Reason, adviceForOldCopy(r.node.cfg.DataDir)))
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
func (r *root) mayStopNode(refused *remote.PeerRefusedEvent) bool {
	if slices.Contains(r.node.cfg.Peers, refused.RemoteAddress) {
		return true
	}
	ref := r.storage.Store.State(r.node.opts.group).Snapshot
	if ref == nil {
		return false
	}
	voters, learners, err := members.OfSnapshot(ref)
	return err == nil && slices.ContainsFunc(slices.Concat(voters, learners), func(p raftactor.Peer) bool { return p.NodeID == refused.NodeID })
}
