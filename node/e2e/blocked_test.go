//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// TestBlockedNode blocks a node. It loses its vote and its connections and can't rejoin, even with an empty data directory, until it
// is unblocked.
func TestBlockedNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	cl, blocked := c.clientOf(c.members[:2]...), c.members[2]
	block := func() {
		c.until("node 3 is blocked", 30*time.Second, func(ctx context.Context) error {
			_, err := cl.BlockNode(ctx, 3, "its disk was stolen")
			return err
		})
	}
	gone := func(what string) {
		c.until(what, 60*time.Second, func(ctx context.Context) error {
			group, err1 := cl.Group("meta").Status(ctx)
			members, err2 := cl.Members(ctx)
			if err := errors.Join(err1, err2); err != nil {
				return err
			}
			for _, r := range group.Replicas {
				if r.NodeID == 3 {
					return fmt.Errorf("node 3 has a replica: %+v", r)
				}
			}
			for _, m := range members.Members {
				if m.ID == 3 && m.State == client.StateAlive {
					return errors.New("node 3 is alive")
				}
			}
			return nil
		})
	}
	block()
	gone("node 3 is out of the cluster")
	if list, err := cl.Blocked(t.Context()); err != nil || len(list.Nodes) != 1 || list.Nodes[0] != (client.BlockedNode{ID: 3, Reason: "its disk was stolen"}) {
		t.Fatalf("blocked: %+v, %v", list, err)
	}

	blocked.kill()
	for _, name := range []string{"raft.db", "snapshots"} {
		if err := os.RemoveAll(filepath.Join(blocked.dataDir(), name)); err != nil {
			t.Fatal(err)
		}
	}
	blocked.start()
	c.until("the blocked node is told so", 60*time.Second, func(context.Context) error {
		if len(blocked.log.lines("waiting to form or join a cluster", "blocked")) == 0 {
			return errors.New("it doesn't say that it is blocked")
		}
		return nil
	})
	gone("node 3 is still out")

	if err := cl.UnblockNode(t.Context(), 3); err != nil {
		t.Fatal(err)
	}
	c.ready(blocked)
}
