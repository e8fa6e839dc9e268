package manager

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// fixLevel lets the node record the cluster's feature level before anything on it uses that level. It returns false if
// the level is that of a later release, whose state this node must not act on.
func (c *metadataCache) fixLevel(ctx actor.Context, state metadata.State) bool {
	if !state.SameNodes(c.state) {
		if level := fixedLevelOf(state); level > c.fixedLevel {
			c.fixedLevel = level
			ctx.ActorSystem().EventStream.Publish(nodeview.LevelFixed{Level: level})
		}
	}
	return c.fixedLevel <= featurelevel.Latest
}

// fixedLevelOf returns the feature level below which a cluster can't go back, or 0 while it still can.
//
// During a rolling upgrade some nodes are registered at the floor, and the previous release reads all that is written.
// That ends with the last node. A cluster that was stopped with an even older release has no way back once its first
// node has registered again, because its level has then jumped to the floor. But while a node is registered at the floor,
// the older registration may be a forgotten one in a cluster that is being rolled, whose way back must stay open.
func fixedLevelOf(state metadata.State) uint32 {
	if level := state.MinFeatureLevel(); level > featurelevel.Floor {
		return level
	}
	var hasOlder, hasNewer bool
	for n := range state.Nodes() {
		if n.FeatureLevel == featurelevel.Floor {
			return 0
		}
		hasOlder = hasOlder || n.FeatureLevel < featurelevel.Floor
		hasNewer = hasNewer || n.FeatureLevel > featurelevel.Floor
	}
	if hasOlder && hasNewer {
		return featurelevel.Floor
	}
	return 0
}

// isTooOld reports whether a member announces a feature level below the floor. A node of the previous release can gossip
// about such a member, but this node can't connect to it. So it must not become a leader or get replicas.
func isTooOld(member *membership.Member) bool {
	return member.GetTags()[TagFeatureLevel] != "" && numberTag(member, TagFeatureLevel) < featurelevel.Floor
}
