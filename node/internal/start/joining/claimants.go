package joining

import (
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// claimsAfter is how long the local replica knows no leader before this node takes the word of an unknown node. A node that
// has just started hears a living leader sooner.
const claimsAfter = 2 * time.Second

// claimants are the nodes that count as members on their own word, because the local replica has no leader and nobody could
// confirm them. They may have become voters while this node was away, and need its vote. This node doesn't confirm them
// to others, and once there is a leader, only that one keeps its place.
type claimants struct {
	nodes      map[uint64]bool
	leaderless bool
	since      time.Duration // when leaderless has last changed
}

// follow notes the leader of the local replica, which may be nil, and drops the claimants that no longer need to be believed.
func (c *claimants) follow(leader *consensus.Peer, now time.Duration) {
	if c.leaderless != (leader == nil) {
		c.leaderless, c.since = leader == nil, now
	}
	maps.DeleteFunc(c.nodes, func(node uint64, _ bool) bool { return leader != nil && leader.GetNodeId() != node })
}

func (c *claimants) areHeard(now time.Duration) bool {
	return c.leaderless && now-c.since >= claimsAfter && len(c.nodes) < MaxReplicas
}

// askForClaim asks an unknown node for the status of its replica, and makes it a claimant if that is ahead of the local replica
// and lists both. Otherwise it calls refuse.
func (l *memberList) askForClaim(ctx actor.Context, peer *actors.PeerInfo, refuse func()) {
	env := actors.EnvOf(ctx)
	if !l.claimants.areHeard(env.Boot()) {
		refuse()
		return
	}
	group := actor.NewPID(peer.Address, l.bootstrap.cfg.Group.GetId())
	actors.AskClass(actors.Control, ctx, group, &consensus.GetStatus{}, askTimeout, func(res any, _ error) {
		theirs, _ := res.(*consensus.Status)
		replicas := slices.Concat(theirs.GetVoters(), theirs.GetLearners())
		listsBoth := hasReplica(replicas, peer.Replica()) && hasReplica(replicas, actors.ReplicaID(l.bootstrap.id.DirectoryID))
		if !listsBoth || theirs.GetApplied() <= l.appliedIndex || !l.claimants.areHeard(env.Boot()) {
			refuse()
			return
		}
		l.bootstrap.log.Info("accepting an unknown node that has a newer log, because there is no leader", zap.Stringer("peer", peer))
		l.claimants.nodes[peer.NodeID] = true
		l.publish(ctx, l.blocked)
		l.bootstrap.cfg.Members.ClearReport(peer.NodeID)
	})
}
