//go:build long

package node_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/recovery"
)

// Five nodes are restored, and one of them is reset late. Then they are recovered.
func TestNewClusterKeepsFiveVotersAndNamesAnOldNode(t *testing.T) {
	t.Parallel()
	await.Long(t)
	f := newFleet(t, 5)
	for i := range 5 {
		f.start(i)
	}
	f.ready(f.nodes...)
	file := filepath.Join(t.TempDir(), "backup")
	for _, args := range [][]string{{"wait", "--nodes", "5"}, {"backup", "save", file}} {
		if out, exit := command(append(args, "--server", f.nodes[4].AdminAddress())...); exit != 0 {
			t.Fatal(out)
		}
	}
	stopAllAndWipe := func(wiped ...int) {
		for i := range 5 {
			f.stop(i)
		}
		for _, i := range wiped {
			f.wipe(i)
		}
	}
	stopAllAndWipe(0, 1, 2, 3)
	backup, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = backup.Close() }()
	if _, err := recovery.Restore(backup, f.target(0)); err != nil {
		t.Fatal(err)
	}
	f.ready(f.start(0), f.start(1), f.start(2), f.start(3))
	f.start(4)
	reset := `stop node 5, run "rivven-node recover reset"`
	diagnosed(t, f.nodes[0], client.CauseNodeDown, "another cluster", reset)
	diagnosed(t, f.nodes[4], client.CauseLostQuorum, "another cluster", reset)
	f.stop(4)
	f.wipe(4)
	f.ready(f.start(4))
	until(t, "five voters after the restore", time.Minute, voters(f.nodes[1], 5))
	healthy(t, f.nodes[0])

	stopAllAndWipe(0, 2, 3, 4)
	plan, err := recovery.MakePlan(f.dataDir(1), 2, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if meta := plan.Groups[0]; len(meta.LastVoters()) != 5 {
		t.Errorf("got %+v, want five voters at the end of the log", meta)
	}
	if _, err := plan.Apply(f.target(1)); err != nil {
		t.Fatal(err)
	}
	f.ready(f.start(1), f.start(0), f.start(2), f.start(3), f.start(4))
	until(t, "five voters after the recovery", time.Minute, voters(f.nodes[1], 5))
}

func TestOnlyNodeIsNotDrained(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	f.ready(f.start(0))
	server := f.nodes[0].AdminAddress()
	if out, _ := command("wait", "--server", server); !strings.Contains(out, "1 node, leader") {
		t.Error(out)
	}
	if out, exit := command("members", "drain", "1", "--wait", "5s", "--server", server); exit != cli.ExitConflict || !strings.Contains(out, "the only node") {
		t.Errorf("exit code %d: %s", exit, out)
	}
	if out, _ := command("status", "--server", server); strings.Contains(out, "draining") {
		t.Error(out)
	}
}
