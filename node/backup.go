package node

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/retention"
	"github.com/hupe1980/rivven-cluster/node/internal/backup"
)

// ReadBackup asks the node's actor for the next [BackupPart] of a backup of the whole cluster. It is
// for nodes without the admin API, such as those of the test kit. The zero value begins a backup;
// each further request has the ID of the part before. Local message.
type ReadBackup = backup.Next

// BackupPart answers [ReadBackup]. Its Snapshot begins a group, whose data follows in the Data of
// this part and the next ones: pass them to a recovery.Writer. Done or Err ends the backup.
type BackupPart = backup.Part

func (r *root) spawnBackup(ctx actor.Context) error {
	opts := r.node.opts
	r.node.system.Extensions.Register(retention.New(false))
	cfg := backup.Config{NodeID: r.node.cfg.ID, Store: r.node.Store(), Group: opts.group, HoldsMetadata: opts.components.ring, ClusterID: r.node.ClusterID}
	return r.spawn(ctx, backup.Props(cfg), nil, backup.Name)
}
