package testkit

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
)

// checkReads requires a linearizable read to succeed on every running node. The models can't notice a node whose reads
// always fail, because a failed read contradicts nothing.
func (ch *checks) checkReads() {
	for _, n := range ch.world.nodes {
		if !n.Up() || !n.runsGroup(actors.GroupMeta) {
			continue
		}
		ch.soon("every node reads", func() error {
			query := consensus.NewQuery(&metadata.GetDigest{})
			if _, err := consensus.Reply[*metadata.StateDigest](n.Ask(meta, query, load.ClientTimeout)); err != nil {
				return fmt.Errorf("a linearizable read fails on node %d: %w", n.ID(), err)
			}
			return nil
		})
	}
}
