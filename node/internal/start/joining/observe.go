package joining

import (
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

const (
	// observedMax is how many addresses of replicas an observer gets.
	observedMax = 16
	// leaderlessGrace is how long a replica knows no leader before its node asks whether it is still a member.
	leaderlessGrace = 10 * time.Second
)

// mayObserve reports whether this node of a cluster has to ask whether it gets a replica. One that has a replica, or formed the cluster, doesn't need others to start.
func (b *bootstrap) mayObserve(configuration *Configuration) bool {
	return b.cfg.HoldsMetadata && !b.cfg.HasReplica && len(b.view.configured)+len(b.former.addresses) > 0 && !configuration.names(b.id.NodeID, b.id.DirectoryID)
}

// addObserver admits a node to a cluster whose metadata has enough replicas. The node is registered in the metadata, so that all members accept its messages.
func (b *bootstrap) addObserver(ctx actor.Context, peer *actors.PeerInfo, m *Join, members []*consensus.Peer) {
	if !b.cfg.HoldsMetadata || m.GetFeatureLevel() == 0 {
		b.refuseJoin(ctx, peer, &JoinRefused{
			Message: fmt.Sprintf("%d nodes have a replica of the group, which is the limit: remove one that is no longer needed (rivven-node raft remove)", b.cfg.MaxReplicas), Temporary: true,
		})
		return
	}
	actors.Ask(ctx, b.cfg.Group, consensus.NewStaleQuery(b.registry.ListNodes()), askTimeout, func(res any, err error) {
		answer, _ := res.(*consensus.Answer)
		nodes, err := b.registry.Nodes(res, err)
		if err != nil {
			b.refuseJoin(ctx, peer, &JoinRefused{Message: "the metadata group does not answer here: " + err.Error(), Temporary: true})
			return
		}
		if m.GetClient() && !knowClients(nodes) {
			b.refuseJoin(ctx, peer, &JoinRefused{Message: "not all nodes are known to run a release with clients", Temporary: true})
			return
		}
		c := m.GetCandidate()
		var earlier RegisteredNode
		var old []*consensus.Peer
		if i := slices.IndexFunc(nodes, func(n RegisteredNode) bool { return n.GetNodeId() == c.GetNodeId() }); i >= 0 {
			earlier = nodes[i]
			if earlier.GetReplica() == c.peer().GetReplica() && !m.GetClient() { // a client may be about to be forgotten
				b.admit(ctx, c, members, answer.GetIndex(), b.replicasToFollow(members))
				return
			}
			if earlier.GetReplica() != c.peer().GetReplica() {
				old = []*consensus.Peer{{NodeId: earlier.GetNodeId(), Replica: earlier.GetReplica(), Address: earlier.GetAddress()}}
			}
		}
		registration := b.registry.Registration(earlier, c.peer(), peer, m)
		b.unlessAnyAlive(ctx, old, func() { b.registerObserver(ctx, peer, c, registration, members) })
	})
}

func (b *bootstrap) registerObserver(ctx actor.Context, peer *actors.PeerInfo, c *Candidate, registration proto.Message, members []*consensus.Peer) {
	actors.Ask(ctx, b.cfg.Group, consensus.NewPropose(registration), joinTimeout-2*askTimeout, func(res any, err error) {
		proposed, _ := res.(*consensus.Proposed)
		if _, err := consensus.Reply[proto.Message](res, err); err != nil {
			b.refuseJoin(ctx, peer, &JoinRefused{Message: "registration in the metadata: " + err.Error(), Temporary: true})
			return
		}
		b.admit(ctx, c, members, proposed.GetIndex(), b.replicasToFollow(members))
	})
}

// replicasToFollow draws some of the replicas, so that observers spread over all of them.
func (b *bootstrap) replicasToFollow(members []*consensus.Peer) []string {
	var out []string
	for _, i := range b.rand.Perm(len(members)) {
		if address := members[i].GetAddress(); address != "" && len(out) < observedMax {
			out = append(out, address)
		}
	}
	return out
}

// checkReplica asks another node whether this one is still a member of the group if its replica has known no leader for a while, or has applied its own removal. The autopilot removes replicas that were away for long, and
// may have given their place to others. Then this node becomes an observer.
func (b *bootstrap) checkReplica(ctx actor.Context, status *consensus.Status) {
	if b.cfg.IsClient {
		b.checkRegistration(ctx, status)
		return
	}
	now := actors.EnvOf(ctx).Boot()
	replicas := slices.Concat(status.GetVoters(), status.GetLearners())
	counted := slices.ContainsFunc(replicas, func(p *consensus.Peer) bool { return p.GetReplica() == status.GetSelf().GetReplica() })
	switch {
	case status.GetLeader() != nil && counted || status.GetRole() == consensus.RoleObserver || !b.cfg.HoldsMetadata:
		b.leaderlessSince = 0
		return
	case b.leaderlessSince == 0:
		b.leaderlessSince = now
		return
	case now-b.leaderlessSince < leaderlessGrace:
		return
	}
	b.leaderlessSince = now
	others := slices.DeleteFunc(replicas, func(p *consensus.Peer) bool {
		return p.GetAddress() == "" || p.GetNodeId() == b.id.NodeID
	})
	if len(others) == 0 {
		return
	}
	to := others[b.rand.IntN(len(others))]
	actors.AskClass(actors.Control, ctx, bootstrapAt(to.GetAddress()), b.joinRequest(), joinTimeout, func(res any, _ error) {
		if m, ok := res.(*Joined); ok && len(m.GetObservedReplicas()) > 0 && m.GetClusterId() == b.id.ClusterID {
			b.log.Warn("this node has lost its replica of the metadata, and follows it through others")
			ctx.Send(b.cfg.Report, &Ready{ClusterID: b.id.ClusterID, Joined: true, ObservedReplicas: m.GetObservedReplicas()})
		}
	})
}
