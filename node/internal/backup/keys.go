package backup

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// GetKeys asks how a backup that leaves the cluster should be encrypted. The answer is a [Keys]. Local message.
type GetKeys struct{}

// Keys answers [GetKeys].
type Keys struct {
	client.BackupKeys
	Err error
}

// answerKeys reads the note if this node has no keys, because it may be the only one that lacks the setting.
func (s *service) answerKeys(ctx actor.Context) {
	if schedule := s.cfg.Schedule; schedule != nil && len(schedule.EncryptTo) > 0 {
		ctx.Respond(&Keys{BackupKeys: client.BackupKeys{Encrypted: true, EncryptTo: schedule.EncryptTo}})
		return
	}
	if !s.cfg.HoldsMetadata {
		ctx.Respond(&Keys{})
		return
	}
	c, sender := newPublicCluster(ctx, s.cfg), ctx.Sender()
	actors.Go(ctx, 0, func(ctx context.Context) { // the request has a timeout of its own
		n, _, err := c.readNote(ctx)
		c.system.Root.Send(sender, &Keys{BackupKeys: client.BackupKeys{Encrypted: err == nil && n.Encrypted}, Err: err})
	})
}
