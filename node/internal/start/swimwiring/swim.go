// Package swimwiring connects the membership with the rest of a node, for a full node and for the packages swimnode and raftnode.
package swimwiring

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/internal/start/wiring"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/swimactor"
	"github.com/hupe1980/rivven-cluster/swimactor/swim"
)

const leaveTimeout = 6 * time.Second

// Swim returns the configuration of the membership, without its tags. Records are unsigned without certificates.
func Swim(cfg wiring.Settings, protocol swim.Config, self actors.PeerInfo, certificates *certs.Source, env actors.Env) swimactor.Config {
	c := swimactor.Config{
		NodeID: cfg.ID, DirectoryID: self.DirectoryID, Generation: self.Generation, Name: cfg.NodeName, ClusterID: self.ClusterID,
		Address: self.Address, GossipAddress: self.GossipAddress,
		KnownPeers: slices.Concat(cfg.KnownPeers, cfg.Peers), Protocol: protocol,
	}
	if certificates != nil && certificates.Certificate != nil {
		c.Authority = certs.NewSigner(*certificates, cfg.Name, env.Now)
	}
	return c
}

// Leave tells the members that this node leaves, and then continues in the calling actor.
func Leave(ctx actor.Context, then func()) {
	actors.Ask(ctx, ctx.ActorSystem().NewLocalPID(actors.NameSwim), &membership.Leave{}, leaveTimeout, func(_ any, err error) {
		if err != nil {
			actors.Of(ctx).Log().Named("node").Warn("no member confirmed that this node leaves", zap.Error(err))
		}
		then()
	})
}

// SendLiveness tells the remote of the node self what the membership knows about another member.
func SendLiveness(ctx actor.Context, self uint64, m *membership.Member) {
	if m.GetNodeId() != self {
		liveness := &actors.PeerLiveness{NodeID: m.GetNodeId(), Address: m.GetAddress(), GossipAddress: m.GetGossipAddress(), Alive: m.Up()}
		if m.GetState() == membership.StateDead {
			liveness.DeadGeneration = m.GetGeneration()
		}
		ctx.Send(ctx.ActorSystem().NewLocalPID(actors.NameRemote), liveness)
	}
}
