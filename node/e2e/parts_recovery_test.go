//go:build long && unix

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const (
	raftPage      = "cluster/raft.md"
	raftGroupPage = "operate/raft-group.md"
)

// follow runs the block of commands on a page that contains a text, in a directory.
func (m *member) follow(t *testing.T, dir, page, text string) {
	t.Helper()
	script := strings.ReplaceAll(blockWith(t, page, text).text, "node1:9093", m.address())
	tool, err := program()
	m.c.must(err)
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(tool)+string(os.PathListSeparator)+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("node %d: %s: %v\n%s", m.id, script, err, out)
	}
}

// counterOutlivesItsMajority makes the certificates by the manual, and follows it after two of three nodes are lost.
func counterOutlivesItsMajority(t *testing.T, counter string) {
	c, counts, issued := newCluster(t, 3), countChecker(t), t.TempDir()
	c.members[0].follow(t, issued, raftPage, "tls ca create")
	for _, m := range c.members {
		replace(t, filepath.Join(m.dataDir(), "tls"), filepath.Join(issued, fmt.Sprint("node", m.id), "tls"))
		m.runPart(counter)
	}
	counts(c.members...)
	survivor := c.members[0]
	c.members[2].kill()
	counts(survivor) // from now on, it stores every acknowledged command
	c.members[1].kill()
	survivor.kill()

	survivor.follow(t, survivor.dataDir(), raftGroupPage, "recover plan")
	survivor.runPart(counter)
	survivor.awaitLine(`value: *(\d+)`)
	c.members[1].follow(t, c.members[1].dataDir(), raftGroupPage, "recover reset")
	c.must(os.RemoveAll(filepath.Join(c.members[2].dataDir(), "data")))
	for _, m := range c.members[1:] {
		m.runPart(counter)
	}
	counts(c.members...)
}
