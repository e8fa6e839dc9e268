//go:build long

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// With one replica, a lost node leaves no copy. Its partitions come from a backup, later from the
// copies that it has set aside, and after the next loss they start empty.
func TestRepairWithoutASurvivor(t *testing.T) {
	t.Parallel()
	c := newAppCluster(t, 3)
	first, lost := c.members[0], c.members[2]
	refuses := func(want string, args ...string) {
		t.Helper()
		if out, err := c.try(first, args...); err == nil || !strings.Contains(string(out), want) {
			t.Fatalf("%v: %v, want a failure with %q:\n%s", args, err, want, out)
		}
	}
	c.start(c.members...)
	c.wait(first, 3)
	saved, later := batch{"saved", 2}, batch{"later", 2}
	c.store(saved)
	c.command(first, "kinds", "update", "counter", "--replicas", "1")
	c.command(first, "kinds", "update", "tally", "--replicas", "1")
	c.wait(first, 3)
	c.command(first, "backup", "save", "whole")
	c.command(first, "kinds", "split", "counter", "--to", "20") // the backup lacks these partitions
	c.wait(first, 3)
	c.store(later)
	c.untilReplicasAreDeleted()
	c.stop(lost)
	c.command(first, "backup", "save", "--partial", "partial")

	whole, err := os.ReadFile(filepath.Join(c.dir, "whole"))
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(c.dir, "cut"), whole[:len(whole)-1])
	refuses("--confirm-stopped", "repair", "apply", "--lost", "3")
	refuses("give one --backup", "repair", "plan", "--backup", "whole", "--backup", "cut")
	refuses("no copy is left", "repair", "apply", "--lost", "3", "--confirm-stopped")
	refuses("nothing has changed", "repair", "apply", "--lost", "3", "--confirm-stopped", "--empty", "--backup", "cut")
	c.command(first, "repair", "apply", "--lost", "3", "--confirm-stopped", "--backup", "whole")
	c.start(lost)
	c.wait(first, 3)
	c.has(saved)

	plan, err := c.api.PlanRepair(t.Context(), client.RepairOptions{})
	if err != nil || len(plan.Partitions) > 0 || len(plan.SetAside) == 0 {
		t.Fatalf("plan after the repair: %+v, %v", plan, err)
	}
	for _, aside := range plan.SetAside {
		c.command(first, "repair", "apply", "--confirm-stopped", "--from-group", aside.Group, "--from-node", "3")
	}
	c.wait(first, 3)
	c.has(saved, later)
	c.command(first, "backup", "save", "repaired")
	c.command(first, "repair", "purge", "--accept-loss")
	c.untilReplicasAreDeleted()

	c.stop(lost)
	c.command(lost, "recover", "reset", "--config", lost.config)
	c.command(first, "repair", "apply", "--lost", "3", "--confirm-stopped", "--empty")
	c.start(lost)
	c.wait(first, 3)
	c.store(batch{"last", 2})

	// The backup that completes a restored cluster has groups that this cluster never had.
	for _, m := range c.members {
		m.kill()
		c.command(m, "recover", "reset", "--config", m.config)
	}
	c.command(first, "backup", "restore", "partial", "--config", first.config)
	c.start(c.members...)
	c.untilRepaired(first, "--backup", "repaired", "--other-cluster")
	refuses("--other-cluster", "repair", "plan", "--backup", "repaired")
	c.wait(first, 3)
	c.has(saved, later)
}

// untilReplicasAreDeleted waits until no copy is set aside, and each partition has the wanted replicas alone.
func (c *appCluster) untilReplicasAreDeleted() {
	c.until("the other copies are deleted", patience, func(ctx context.Context) error {
		plan, err := c.api.PlanRepair(ctx, client.RepairOptions{})
		if err != nil {
			return err
		}
		kinds, err := c.api.Kinds(ctx, client.ListOptions{})
		if err != nil {
			return err
		}
		surplus := float64(len(plan.SetAside))
		for _, m := range c.members {
			surplus += m.metric(ctx, "rivven_raft_hosted_groups")
		}
		for _, k := range kinds.Kinds {
			surplus -= float64(k.Partitions * k.ReplicationFactor)
		}
		if surplus != 0 {
			return fmt.Errorf("%v copies too many", surplus)
		}
		return nil
	})
}
