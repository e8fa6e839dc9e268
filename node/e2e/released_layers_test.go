//go:build long

package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint/statefile/sorted"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// A release with sorted state files changes some keys before each of several checkpoints. Each change replaces the
// key's state, adds items and deletes one, so the newer layers hide records of the older ones.
const (
	recordedLayers = 3
	layeredKeys    = 16
)

func (c *appCluster) eachLayeredKey(do func(key string) error) {
	c.t.Helper()
	for i := range layeredKeys {
		key := fmt.Sprint("layered.", i)
		if err := do(key); err != nil {
			c.t.Fatalf("%s: %v", key, err)
		}
	}
}

// addLayer makes the change with this number, from 1, and writes a checkpoint of every group.
func (c *appCluster) addLayer(number int64) {
	c.t.Helper()
	c.eachLayeredKey(func(key string) error { return item{key, number}.is(c.call(c.t.Context(), "append", key, number, 1)) })
	if err := c.snapshotAll(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
}

// readsLayers requires that the keys have had so many changes, and that no deleted item has come back.
func (c *appCluster) readsLayers(changes int64) {
	c.t.Helper()
	c.eachLayeredKey(func(key string) error {
		page, err := c.api.Durable("counter").Items(c.t.Context(), key, "latest", client.ItemOptions{})
		if err == nil && len(page.Items) != 1 {
			return fmt.Errorf("the latest items are %s, want one", page.Items)
		}
		return errors.Join(err, checkAppended(c.t.Context(), c, item{key, changes}))
	})
}

// hasLayeredFiles requires that the release has not merged all recorded layers. It opens a copy of the stopped node's
// files, because that removes what a crash has left.
func (c *appCluster) hasLayeredFiles() {
	c.t.Helper()
	path := filepath.Join(c.t.TempDir(), "state.d")
	if err := os.CopyFS(path, os.DirFS(filepath.Join(c.members[0].dataDir(), "snapshots", "state.d"))); err != nil {
		c.t.Fatal(err)
	}
	dir, err := sorted.OpenDirectory(path, func(string) bool { return true }, sorted.NewCache(1<<20, actors.NoMetrics), actors.NoMetrics)
	if err != nil {
		c.t.Fatal(err)
	}
	manifests, _ := filepath.Glob(filepath.Join(path, "counter.*.state"))
	most := 0
	for _, manifest := range manifests {
		file, err := dir.Open(strings.TrimSuffix(filepath.Base(manifest), ".state"))
		if err != nil {
			c.t.Fatal(err)
		}
		most = max(most, file.Size().Layers)
		_ = file.Close()
	}
	if most < recordedLayers {
		c.t.Fatalf("the counters' files have up to %d layers, want at least %d", most, recordedLayers)
	}
}
