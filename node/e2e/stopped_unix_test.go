//go:build long && unix

package e2e

import (
	"context"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// A process that is stopped for longer than the suspect timeout is declared dead, and is alive again after it continues.
func TestStoppedProcessIsNoticedAndRecovers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	victim, other := c.members[2], c.members[0]
	state := func(want client.State) func(context.Context) error {
		return func(ctx context.Context) error {
			status, err := other.client().Status(ctx)
			if err != nil {
				return err
			}
			for _, n := range status.Nodes {
				if n.ID == uint64(victim.id) && n.State != want {
					return fmt.Errorf("node %d is %s", n.ID, n.State)
				}
			}
			return nil
		}
	}
	c.until("alive", 20*time.Second, state(client.StateAlive))
	victim.signal(syscall.SIGSTOP)
	c.until("dead", 40*time.Second, state(client.StateDead))
	c.write(other, "while stopped")
	victim.signal(syscall.SIGCONT)
	c.until("alive again", 60*time.Second, state(client.StateAlive))
	c.reads(victim, "while stopped")
	c.noPanics()
}
