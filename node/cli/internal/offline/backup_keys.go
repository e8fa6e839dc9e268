package offline

import (
	"context"
	"fmt"

	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// clusterRecipients returns the keys for which a cluster encrypts its backups. There are none only if it doesn't encrypt.
func clusterRecipients(ctx context.Context, c *client.Client) (packing.Recipients, error) {
	keys, err := c.BackupKeys(ctx)
	switch {
	case err != nil:
		return nil, fmt.Errorf("find out whether the cluster encrypts its backups: %w", err)
	case keys.Encrypted && len(keys.EncryptTo) == 0:
		return nil, command.Usage("the cluster encrypts its backups, but this node can't name the keys of backup.encrypt_to: " +
			"ask another node, give a key with --encrypt-to, or save plain text with --unencrypted")
	}
	return packing.ParseRecipients(keys.EncryptTo)
}
