package joining

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// joinTimeout is long enough for the membership change that a join causes.
const joinTimeout = 10 * time.Second

// join asks a member to add this replica. Only one request is in flight at a time.
func (b *bootstrap) join(ctx actor.Context, peer *actors.PeerInfo) {
	if b.joining {
		return
	}
	if b.cfg.IsClient && peer.IsOlder { // it would add a learner
		b.reportWaiting(ctx, []string{peer.Address + " runs a release without clients: upgrade all nodes first"})
		return
	}
	b.joining = true
	actors.AskClass(actors.Control, ctx, bootstrapAt(peer.Address), b.joinRequest(), joinTimeout, func(res any, err error) {
		b.joining = false
		if b.ready {
			return
		}
		switch m := res.(type) {
		case *Joined:
			b.onJoined(ctx, peer, m)
		case *JoinRefused:
			b.raiseGeneration(ctx, m.GetMinGeneration())
			b.reportWaiting(ctx, []string{peer.Address + " refuses: " + m.GetMessage()})
		default:
			b.reportWaiting(ctx, []string{peer.Address + ": no answer to the join request"})
			if err != nil {
				b.log.Debug("join failed", zap.Stringer("peer", peer), zap.Error(err))
			}
		}
	})
}

func (b *bootstrap) joinRequest() *Join {
	m := &Join{Candidate: b.view.self, Client: b.cfg.IsClient}
	if b.cfg.HoldsMetadata {
		m.FeatureLevel = b.registry.FeatureLevel()
	}
	return m
}

// onJoined writes the identity but no state of the group: the replica gets that from the leader.
func (b *bootstrap) onJoined(ctx actor.Context, peer *actors.PeerInfo, m *Joined) {
	configuration := m.GetConfiguration()
	if err := configuration.check(); err != nil || configuration.clusterID() != m.GetClusterId() {
		b.log.Warn("initial configuration of the joined cluster refused", zap.Stringer("peer", peer), zap.String("cluster_id", m.GetClusterId()), zap.Error(err))
		return
	}
	switch b.id.ClusterID {
	case m.GetClusterId(): // this node has joined before
	case "":
		b.writeIdentity(m.GetClusterId(), configuration, nil)
	default:
		b.reportWaiting(ctx, []string{fmt.Sprintf("%s belongs to cluster %s, and this node to %s", peer.Address, m.GetClusterId(), b.id.ClusterID)})
		return
	}
	b.memberList.initial = append(m.GetMembers()[:min(len(m.GetMembers()), 2*MaxReplicas)], peer.NodeID)
	b.log.Info("joined a cluster", zap.String("cluster_id", m.GetClusterId()), zap.Stringer("through", peer), zap.Bool("observer", len(m.GetObservedReplicas()) > 0))
	b.becomeMember(ctx, configuration, m.GetObservedReplicas())
}

func hasReplica(peers []*consensus.Peer, replica uint64) bool {
	for _, p := range peers {
		if p.GetReplica() == replica {
			return true
		}
	}
	return false
}
