package manager

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// freshness says whether the cache has all that was committed before the manager started. Until then the node runs no
// replica of a kind. A repair may have fenced a replica while the node was stopped, and two such replicas would elect a
// leader and acknowledge writes that nobody reads again.
type freshness struct {
	confirmed bool
	asking    bool
	index     uint64 // the log index of a linearizable read; 0 until it is answered
	digest    uint64 // the digest of the state at that index
}

// confirmFreshness makes one linearizable read of the metadata's digest, and starts this node's replicas once the cache
// has caught up with that read. Comparing log indexes isn't enough, because the cache doesn't see entries without a
// command.
func (m *manager) confirmFreshness(ctx actor.Context) {
	f := &m.freshness
	switch {
	case f.confirmed || !m.cache.loaded:
	case f.index != 0:
		if f.confirmed = m.cache.index >= f.index || m.cache.state.Digest() == f.digest; f.confirmed {
			m.groups.update(ctx, false)
			m.actors.sync(ctx)
		}
	case m.leader != nil && !f.asking:
		f.asking = true
		actors.Ask(ctx, m.cfg.Meta, consensus.NewQuery(&metadata.GetDigest{}), m.cfg.RequestTimeout, func(res any, err error) {
			f.asking = false
			digest, err := consensus.Reply[*metadata.StateDigest](res, err)
			if answer, ok := res.(*consensus.Answer); ok && err == nil {
				f.index, f.digest = max(answer.GetIndex(), 1), digest.GetDigest()
				m.confirmFreshness(ctx)
			}
		})
	}
}
