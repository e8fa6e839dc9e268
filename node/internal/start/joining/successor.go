package joining

import (
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// The membership, the metadata and the sessions of partitions all order the processes of a node by
// generation, and ignore an older one. A new data directory has only the clock to go by, which may be
// behind that of the directory before it. So the cluster tells it where to continue before it joins.

// generationMax is far above any time. A higher generation is no reason to raise another one.
const generationMax = 1 << 62

// requireNewest calls then unless a new data directory has to raise its generation first.
func (b *bootstrap) requireNewest(ctx actor.Context, peer *actors.PeerInfo, then func()) {
	if peer.ClusterID != "" {
		then()
		return
	}
	decide := func(registered uint64) {
		highest := max(registered, b.cfg.Generations.ofOtherDirectories(peer))
		if highest == 0 || highest < peer.Generation || highest >= generationMax {
			then()
			return
		}
		why := fmt.Sprintf("node %d has run with generation %d on another data directory, and now has %d: a clock is or was wrong", peer.NodeID, highest, peer.Generation)
		b.refuseJoin(ctx, peer, &JoinRefused{Message: why, Temporary: true, MinGeneration: highest + 1})
	}
	if !b.cfg.HoldsMetadata {
		decide(0)
		return
	}
	b.readNodes(ctx, consensus.NewStaleQuery(b.registry.ListNodes()), func(nodes []RegisteredNode, err error) {
		if err != nil {
			b.refuseJoin(ctx, peer, &JoinRefused{Message: "the metadata group does not answer here: " + err.Error(), Temporary: true})
			return
		}
		var registered uint64
		if i := slices.IndexFunc(nodes, func(n RegisteredNode) bool { return n.GetNodeId() == peer.NodeID && n.GetReplica() != peer.Replica() }); i >= 0 {
			registered = nodes[i].GetGeneration()
		}
		decide(registered)
	})
}

// readNodes returns the registered nodes. A replica that doesn't find itself among them has only just
// joined and may lack the others, too, so it asks again through the leader.
func (b *bootstrap) readNodes(ctx actor.Context, query *consensus.Query, then func([]RegisteredNode, error)) {
	actors.Ask(ctx, b.cfg.Metadata, query, askTimeout, func(res any, err error) {
		nodes, err := b.registry.Nodes(res, err)
		isSelf := func(n RegisteredNode) bool { return n.GetReplica() == actors.ReplicaID(b.id.DirectoryID) }
		if err == nil && query.GetStale() && !slices.ContainsFunc(nodes, isSelf) {
			b.readNodes(ctx, consensus.NewQuery(b.registry.ListNodes()), then)
			return
		}
		then(nodes, err)
	})
}

// ofOtherDirectories returns the highest generation that was seen of a peer's node on another data
// directory, 0 if there is none. g may be nil.
func (g *Generations) ofOtherDirectories(p *actors.PeerInfo) (highest uint64) {
	if g == nil {
		return 0
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, s := range g.seen {
		if s.node == p.NodeID && s.directory != p.DirectoryID {
			highest = max(highest, s.highest)
		}
	}
	return highest
}

// raiseGeneration makes a generation durable, and then announces it.
func (b *bootstrap) raiseGeneration(ctx actor.Context, generation uint64) {
	store, can := b.cfg.Store.(interface{ RaiseGeneration(uint64) error })
	if !can || b.id.ClusterID != "" || generation <= b.id.Generation || generation > generationMax {
		return
	}
	if err := store.RaiseGeneration(generation); err != nil {
		panic(actors.Fatal(fmt.Errorf("raise the generation: %w", err)))
	}
	b.log.Warn("an earlier data directory of this node had a clock that was ahead of this one, continuing after its generation", zap.Uint64("generation", generation))
	b.id = b.cfg.Store.Identity()
	ctx.Send(b.cfg.Remote, &actors.SetGeneration{Generation: generation})
}
