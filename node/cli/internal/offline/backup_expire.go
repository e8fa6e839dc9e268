package offline

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func (a program) backupExpire() *cobra.Command {
	var o command.Connection
	c := &cobra.Command{
		Use: "expire", Short: "Delete the complete restore point that has outlived backup.keep", Args: cobra.NoArgs,
		Long: `While new restore points have short logs, the cluster keeps the last complete one
for longer than backup.keep. This command deletes that point, to free its room or
to get rid of erased data. Until the logs have caught up, no point then has them
whole. The command waits for the next point, which does the deletion.`,
	}
	wait := c.Flags().Duration("wait", 10*time.Minute, "how long to wait for the deletion")
	c.RunE = o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
		status, err := c.Status(ctx)
		if err != nil {
			return err
		}
		if status.Backup == nil {
			return &client.Error{Code: client.CodeRefused, Message: "this node takes no backups on a schedule: ask one that has the setting backup.to"}
		}
		point := status.Backup.Outlived
		if point == 0 {
			return &client.Error{Code: client.CodeRefused, Message: "no restore point has outlived backup.keep"}
		}
		if err := c.ExpireBackup(ctx); err != nil {
			return err
		}
		if !awaitExpiry(ctx, c, point, *wait) {
			return fmt.Errorf(`point %d is given up, but not deleted yet: that follows the next point, and "rivven-node status" shows what holds it up`, point)
		}
		return a.PrintLine(map[string]uint64{"point": point}, fmt.Sprintf("point %d is deleted", point))
	})
	o.Flags(c)
	return c
}

func awaitExpiry(ctx context.Context, c *client.Client, point uint64, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for realtime.Sleep(ctx, time.Second/2) {
		if status, err := c.Status(ctx); err == nil && status.Backup != nil && status.Backup.Outlived != point {
			return true
		}
	}
	return false
}
