package releases

import (
	"fmt"
	"strconv"
	"sync"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Gate judges the peers that run an earlier release. The zero value knows no peer. It is safe for concurrent use.
//
// Once the cluster has reached this release's feature level, all such peers are refused. Before that, the previous
// release must be told from older ones, which all send the same Hello. So the gate goes by the tag that the peer's process
// announces to the membership. The level in the metadata wouldn't do: a node that was stopped has old registrations of
// the others, and would refuse the very peers from which it could learn better.
type Gate struct {
	mu        sync.RWMutex
	fixed     uint32               // the level below which the cluster can't go back, or 0
	announced map[uint64]announced // by node id; the membership limits their number
}

// announced is the feature level of one process of a node.
type announced struct {
	generation uint64
	level      uint32
}

// Check is the function for remote.WithReleaseCheck.
func (g *Gate) Check(peer *actors.PeerInfo) (isAccepted bool, refusal error) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	if g.fixed > featurelevel.Floor {
		return false, fmt.Errorf("node %d runs a release from before feature level %d, which the cluster uses: "+
			"upgrade it to the release of the other nodes", peer.NodeID, g.fixed)
	}
	process, isKnown := g.announced[peer.NodeID]
	if !isKnown || process.generation != peer.Generation {
		return false, nil
	}
	if process.level < featurelevel.Floor {
		return false, fmt.Errorf("node %d runs a release with feature level %d, and the cluster needs at least %d: "+
			"upgrade it to the release of the other nodes", peer.NodeID, process.level, featurelevel.Floor)
	}
	return true, nil
}

// Fix notes that the cluster can't go back below a feature level.
func (g *Gate) Fix(level uint32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.fixed = max(g.fixed, level)
}

// Hear notes the feature level of a member, and reports whether the member is too old.
func (g *Gate) Hear(m *membership.Member) (isTooOld bool) {
	level := LevelOf(m)
	g.mu.Lock()
	defer g.mu.Unlock()
	if level >= featurelevel.Latest {
		delete(g.announced, m.GetNodeId())
		return false
	}
	if g.announced == nil {
		g.announced = make(map[uint64]announced)
	}
	g.announced[m.GetNodeId()] = announced{generation: m.GetGeneration(), level: level}
	return level < featurelevel.Floor
}

// LevelOf returns the feature level that a member announces, which is 1 without a valid tag.
func LevelOf(m *membership.Member) uint32 {
	level, err := strconv.ParseUint(m.GetTags()[ringactor.TagFeatureLevel], 10, 32)
	if err != nil {
		return 1
	}
	return uint32(level)
}
