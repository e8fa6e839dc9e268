//go:build long

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestRecoveryFollowsItsHelp loses one of three nodes permanently while the others are stopped, and follows the steps of "recover
// --help": node 1 starts a new cluster, and node 2 archives its state and joins with its certificates.
func TestRecoveryFollowsItsHelp(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	c.write(c.members[0], "before")
	c.reads(c.members[0], "before") // it has the write, which two others may have acknowledged
	first, second := c.members[0], c.members[1]
	second.kill()
	c.members[2].kill()
	_, err := stdoutOf(mustProgram(t), "repair", "plan", "--lost", "2,3", "--server", fmt.Sprint("127.0.0.1:", first.admin))
	if err == nil || !strings.Contains(err.Error(), "recover --help") {
		t.Errorf("a repair without the metadata's majority: %v", err)
	}
	first.kill()
	must := func(m *member, args ...string) {
		t.Helper()
		m.run(append(args, "--config", m.config)...)
		if code := m.wait(time.Minute); code != 0 {
			t.Fatalf("%v: exit code %d:\n%s", args, code, m.log.tail(2000))
		}
	}
	plan := filepath.Join(c.dir, "node1.json")
	must(first, "recover", "plan", "--out", plan)
	must(first, "recover", "apply", "--plan", plan)
	first.start()
	c.ready(first)
	c.reads(first, "before")

	must(second, "recover", "reset")
	second.start()
	c.ready(second)
	c.reads(second, "before")
	if a, b := c.status(first).ClusterID, c.status(second).ClusterID; a == "" || a != b {
		t.Fatalf("clusters %q and %q", a, b)
	}
	c.noPanics()
}
