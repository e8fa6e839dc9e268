//go:build long

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// onCounters calls so many counters, each with an amount, and requires that all have the sum 1.
func (c *appCluster) onCounters(count int, amount int64) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	const callers = 16
	wrong, failures := make([]int, callers), make([]error, callers)
	var running sync.WaitGroup
	for caller := range callers {
		running.Go(func() {
			for i := caller; i < count && failures[caller] == nil; i += callers {
				var sum int64
				if sum, failures[caller] = c.call(ctx, "counter", fmt.Sprint("key", i), amount, amount); sum != 1 {
					wrong[caller]++
				}
			}
		})
	}
	running.Wait()
	lost := 0
	for _, n := range wrong {
		lost += n
	}
	if err := errors.Join(failures...); err != nil || lost > 0 {
		c.t.Fatalf("%d of %d keys are gone: %v", lost, count, err)
	}
}

// untilSplit waits until the counters have a number of partitions, of which none is filling.
func (c *appCluster) untilSplit(m *member, partitions int) {
	c.t.Helper()
	c.until("the split has finished", patience, func(ctx context.Context) error {
		kind, err := m.client().Kind(ctx, "counter")
		if err == nil && (len(kind.PartitionList) != partitions || kind.PartitionList[partitions-1].Filling) {
			err = fmt.Errorf("the partitions are %+v", kind.PartitionList)
		}
		return err
	})
}

// The only survivor has the child's group, but was down while that was filled.
func TestRepairAfterTheSurvivorMissedASplit(t *testing.T) {
	t.Parallel()
	c := newAppCluster(t, 5)
	c.flags = []string{"-partitions", "1"}
	lost, survivor, spare := c.members[:2], c.members[2], c.members[3]
	c.start(c.members...)
	c.wait(spare, 5)
	c.command(spare, "members", "drain", "4")
	c.command(spare, "members", "drain", "5")
	c.wait(spare, 5)
	const keys = 800
	c.onCounters(keys, 1)
	c.command(spare, "backup", "save", "b")

	groups := survivor.metric(t.Context(), "rivven_raft_hosted_groups")
	c.command(spare, "kinds", "split", "counter", "--to", "2")
	c.until("the child exists", patience, func(ctx context.Context) error {
		if survivor.metric(ctx, "rivven_raft_hosted_groups") <= groups {
			return errors.New("node 3 doesn't have it")
		}
		return nil
	})
	survivor.kill()
	c.untilSplit(spare, 2)
	for _, m := range lost {
		m.kill()
		c.command(m, "recover", "reset", "--config", m.config)
	}
	c.start(survivor)
	c.untilRepaired(spare, "--lost", "1,2", "--backup", "b")
	c.start(lost...)
	c.wait(spare, 5)
	c.onCounters(keys, 0)
}

// The backup that completes a restored cluster has two splits that the cluster doesn't know of.
func TestRepairFromABackupAfterLaterSplits(t *testing.T) {
	t.Parallel()
	c := newAppCluster(t, 1)
	c.flags = []string{"-partitions", "1"}
	m := c.members[0]
	c.start(m)
	c.wait(m, 1)
	const keys = 200
	c.onCounters(keys, 1)
	c.command(m, "backup", "save", "before")
	c.command(m, "kinds", "split", "counter", "--to", "3")
	c.untilSplit(m, 3)
	c.command(m, "backup", "save", "after")
	m.kill()
	c.command(m, "recover", "reset", "--config", m.config)
	c.withoutKind("before", "counter")
	c.command(m, "backup", "restore", "before", "--config", m.config)
	c.start(m)
	c.untilRepaired(m, "--backup", "after", "--other-cluster")
	c.wait(m, 1)
	c.onCounters(keys, 0)
}

func (c *appCluster) untilRepaired(m *member, flags ...string) {
	c.t.Helper()
	c.until("the partitions are repaired", patience, func(context.Context) error {
		out, err := c.try(m, append([]string{"repair", "apply", "--confirm-stopped"}, flags...)...)
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		c.t.Logf("%s", out)
		return nil
	})
}

// withoutKind removes the partitions of a kind from a backup, as if it had been saved with --partial.
func (c *appCluster) withoutKind(file, kind string) {
	c.t.Helper()
	check := func(err error) {
		if err != nil {
			c.t.Fatal(err)
		}
	}
	path := filepath.Join(c.dir, file)
	whole, err := os.ReadFile(path)
	check(err)
	in, err := recovery.NewReader(bytes.NewReader(whole))
	check(err)
	var partial bytes.Buffer
	out, err := recovery.NewWriter(&partial, in.Header())
	check(err)
	for {
		head, data, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if check(err); !strings.HasPrefix(head.Group, kind+".") {
			check(out.Add(&logstore.SnapshotRef{Group: head.Group, Index: head.Index, Term: head.Term, Size: head.Size, Checksum: head.Checksum}, data))
		}
	}
	check(out.Close())
	writeFile(c.t, path, partial.Bytes())
}
