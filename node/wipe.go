package node

import (
	"cmp"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/internal/wipe"
)

// tellWiper forwards news to the actor that wipes erased data from the files. The first news starts that actor, so a
// cluster that has never erased anything runs none.
func (r *root) tellWiper(ctx actor.Context) {
	n := r.node
	if r.draining || !r.spawned || !n.opts.components.ring {
		return
	}
	if r.wiper == nil {
		r.wiper = ctx.SpawnPrefix(wipe.Props(wipe.Config{
			NodeID: n.cfg.ID, ClusterID: r.identity.ClusterID, Store: n.Store(), Within: cmp.Or(n.cfg.WipeWithin, config.DefaultWipeWithin),
			Backups: n.opts.backups != nil, DataDir: r.storage.dataDir,
		}), "wipe")
	}
	ctx.Forward(r.wiper)
}
