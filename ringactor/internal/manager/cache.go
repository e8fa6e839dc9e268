package manager

import (
	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// metadataCache points to the newest state that this node's replica of the metadata, or its observer, has shown to the
// manager. Each state is complete, so it doesn't matter which ones were skipped, and the index never goes back.
type metadataCache struct {
	m *manager

	state metadata.State
	// index is the last log index that the state contains.
	index  uint64
	loaded bool // false until the first state has arrived

	// loading is true while the state is older than minIndex, which an event without a state has named.
	loading  bool
	minIndex uint64

	// fixedLevel is the level of the last nodeview.LevelFixed, or 0.
	fixedLevel uint32
}

// load asks for the state after an event that has none.
func (c *metadataCache) load(ctx actor.Context, minIndex uint64) {
	c.minIndex = max(c.minIndex, minIndex)
	c.loading = !c.loaded || c.index < c.minIndex
	c.m.metrics.loads.Add(1)
	ctx.Request(c.m.cfg.Meta, &nodeview.GetState{})
}

// onTick repeats a question that the replica couldn't answer yet. It also asks from time to time, because entries
// without a command raise the index without an event, and other nodes may name such an index.
func (c *metadataCache) onTick(ctx actor.Context) {
	switch {
	case !c.m.subscribed:
		ctx.Request(c.m.cfg.Meta, &consensus.Subscribe{})
	case c.loading || c.m.ticks%indexTicks == 0:
		ctx.Request(c.m.cfg.Meta, &nodeview.GetState{})
	}
}

// onState takes the replica's state at a log index, unless the cache has a newer one.
func (c *metadataCache) onState(ctx actor.Context, index uint64, view any) {
	state, ok := view.(metadata.State)
	if !ok {
		c.m.log.Error("an event of the metadata group has no state: its machine must be that of metadata.New", zap.Uint64("index", index))
		return
	}
	if index < c.index {
		return
	}
	if !c.fixLevel(ctx, state) {
		return
	}
	if !c.loaded {
		ctx.ActorSystem().EventStream.Publish(nodeview.Loaded{})
	}
	changed := !c.loaded || !state.SameTable(c.state) || usesShares(state) != usesShares(c.state)
	c.state, c.index, c.loaded, c.loading = state, index, true, index < c.minIndex
	c.m.view.publish(changed)
	c.m.clients.answerConfirmations(ctx)
	if changed {
		c.m.onTableChanged(ctx)
	}
	if changed && state.PartitionCount() > metadata.PartitionsPerCommand {
		c.m.controller.advanceSoon(ctx)
	} else {
		c.m.controller.advance(ctx)
	}
	c.m.confirmFreshness(ctx)
}
