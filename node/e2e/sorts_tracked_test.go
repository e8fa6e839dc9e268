//go:build long

package e2e

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// These are the functions of the row of stateSorts for tracked topics. internal/app/tracked.go has their routes,
// which make a single attempt, and so fail while a leadership moves.

func writeTracked(ctx context.Context, c *appCluster, i item) error {
	if err := writeTopic(ctx, c, i); err != nil {
		return err
	}
	if c.hasArchive() { // restore points can't save what the app stores itself
		change := &client.TopicSettingsChange{Set: map[string]string{"log.backup": "false"}}
		if err := c.api.UpdateTopic(ctx, i.key, client.UpdateTopic{Settings: change}); err != nil {
			return err
		}
	}
	return eventually(ctx, func() error { return readFrom("produce")(ctx, c, i) })
}

// checkTracked also writes, because a partition that is below its minimum can still be read.
func checkTracked(ctx context.Context, c *appCluster, i item) error {
	if c.lacksAppData {
		return checkTopic(ctx, c, i)
	}
	if err := eventually(ctx, func() error { return readFrom("consume")(ctx, c, i) }); err != nil {
		return err
	}
	return eventually(ctx, func() error { return readFrom("produce")(ctx, c, i) })
}

func resizeTracked(ctx context.Context, c *appCluster, i item) error {
	_, err := c.call(ctx, "replicate", i.key, 0, int64(c.replicas))
	return err
}

// wipeExceptEvents keeps the app's own data, which no backup contains.
func (m *member) wipeExceptEvents() {
	move := func(from, to string) {
		if err := os.Rename(from, to); err != nil && !errors.Is(err, fs.ErrNotExist) {
			m.c.t.Fatal(err)
		}
	}
	folders := []string{"events", "consumed", "compacted", "transacted", "queued"}
	for _, name := range folders {
		move(filepath.Join(m.dataDir(), name), m.dataDir()+"-"+name)
	}
	m.wipe()
	for _, name := range folders {
		move(m.dataDir()+"-"+name, filepath.Join(m.dataDir(), name))
	}
}
