//go:build long

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// Nodes 1 and 2 acknowledge writes and are killed. Node 1 refuses a journal that was cut. It can't
// recognise a copy that was taken while it ran, so node 2 reports the loss.
func TestLostWritesAreNotSilent(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	faulty, keeper, away := c.members[0], c.members[1], c.members[2]
	away.kill()
	c.write(faulty, "before")
	copied := faulty.dataDir() + "-copy"
	c.until("a consistent copy", time.Minute, func(context.Context) error {
		replace(t, copied, faulty.dataDir())
		replace(t, copied+"-trial", copied)
		store, err := logstore.OpenBolt(copied+"-trial", logstore.BoltOptions{NodeID: uint64(faulty.id)})
		if err != nil {
			return err
		}
		return store.Close()
	})
	for i := range 40 {
		c.write(keeper, fmt.Sprint("key", i))
	}
	faulty.kill()
	keeper.kill()

	if err := os.Truncate(filepath.Join(faulty.dataDir(), logstore.JournalFile), 5*4096); err != nil {
		t.Fatal(err)
	}
	faulty.start()
	if code := faulty.wait(time.Minute); code == 0 || len(faulty.log.lines("journal is damaged")) == 0 {
		t.Fatalf("node 1 ended with code %d and without the reason", code)
	}

	replace(t, faulty.dataDir(), copied)
	faulty.start()
	away.start()
	c.write(away, "after")
	for range 2 {
		keeper.start()
		for _, m := range []*member{keeper, away} {
			cl := m.client()
			c.until(fmt.Sprintf("node %d reports the conflict", m.id), time.Minute, func(ctx context.Context) error {
				status, err := cl.Status(ctx)
				if err == nil && !strings.Contains(fmt.Sprint(status.Diagnosis), "lost acknowledged writes") {
					err = fmt.Errorf("diagnosis: %v", status.Diagnosis)
				}
				return err
			})
		}
		keeper.stop()
	}

	away.kill()
	faulty.kill()
	plan := filepath.Join(c.dir, "plan.json")
	config := filepath.Join(c.dir, "keeper.yaml")
	writeFile(t, config, []byte(keeper.yaml()))
	for _, args := range [][]string{{"plan", "--out", plan}, {"apply", "--plan", plan}} {
		keeper.run(append([]string{"recover"}, append(args, "--config", config)...)...)
		if code := keeper.wait(time.Minute); code != 0 {
			t.Fatalf("recover %s ended with code %d", args[0], code)
		}
	}
	keeper.start()
	c.reads(keeper, "key39")
	c.noPanics()
}
