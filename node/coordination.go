package node

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordinator"
)

// Coordination returns the cluster's keys, leases, locks and elections. Its requests wait for up to
// 10 s until the node belongs to a cluster. They block, so an actor must not call them.
func (n *Node) Coordination() *coord.Client {
	return coord.New(n.coordination(), coordinator.NewRuntime(n.system))
}

func (n *Node) coordination() coordapi.Service[coord.Entry, coord.Update, coord.Txn] {
	return &coordinator.Service{System: n.System(), ClusterID: n.ClusterID}
}

func (r *root) spawnCoordinator(ctx actor.Context) error {
	cfg := coordinator.Config{Meta: r.node.metadata(), ClusterID: r.identity.ClusterID}
	if r.history != nil {
		cfg.History = r.history.Config
	}
	return r.spawn(ctx, coordinator.Props(cfg), nil, coordinator.Name)
}
