//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// stop sends SIGTERM and waits until the process has exited.
func (m *member) stop() {
	m.c.t.Helper()
	m.signal(interrupt)
	m.wait(60 * time.Second)
}

// replace replaces a directory with a copy of another one.
func replace(t *testing.T, to, from string) {
	t.Helper()
	if err := os.RemoveAll(to); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
}

// sees waits until a member reports another one as alive.
func (c *cluster) sees(by, other *member) {
	c.t.Helper()
	cl := by.client()
	c.until(fmt.Sprintf("node %d sees node %d", by.id, other.id), 30*time.Second, func(ctx context.Context) error {
		status, err := cl.Status(ctx)
		if err == nil && roles(status)[uint64(other.id)] == "" {
			err = errors.New("not among the living")
		}
		return err
	})
}

// An old copy of a node's data directory lacks writes that the node has acknowledged since, so a majority with that node could lose
// them. The node must stop with the reason, even if the only other running node did not see the writes but only the node's later
// start.
func TestRestoredDirectoryIsRefused(t *testing.T) {
	t.Parallel()
	const keys = 10
	c := newCluster(t, 3)
	c.startAll()
	restored, witness, away := c.members[0], c.members[1], c.members[2]
	copied := restored.dataDir() + "-copy"
	restored.stop()
	replace(t, copied, restored.dataDir())
	restored.start()
	c.ready(restored)
	c.sees(away, restored)
	away.kill()
	for i := range keys {
		c.write([]*member{restored, witness}[i%2], fmt.Sprint("key", i))
	}
	restored.stop()
	replace(t, restored.dataDir(), copied)
	witness.kill()

	away.start()
	restored.start()
	if code := restored.wait(60 * time.Second); code == 0 || len(restored.log.lines("older than what it acknowledged")) == 0 {
		t.Fatalf("node 1 ended with code %d and without the reason", code)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if _, err := away.client().Ready(ctx); !errors.Is(err, client.CodeNotReady) {
		t.Fatalf("node 3 is ready with nobody but an old copy: %v", err)
	}

	witness.start()
	c.ready(witness, away)
	restored.start() // the milder case: the others have a majority
	if code := restored.wait(60 * time.Second); code == 0 {
		t.Fatal("node 1 stopped without an error")
	}
	for i := range keys {
		c.reads(away, fmt.Sprint("key", i))
	}
	if err := os.RemoveAll(restored.dataDir()); err != nil { // as the error says
		t.Fatal(err)
	}
	c.certify(c.ca, uint64(restored.id), restored.dataDir())
	restored.start()
	c.ready(restored)
	c.reads(restored, "key0")
	c.noPanics()
}
