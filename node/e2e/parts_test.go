//go:build long && unix

package e2e

import (
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
)

// buildOutside builds programs of the repository in a module of their own, and returns the directory of the binaries.
func buildOutside(t *testing.T, programs ...string) string {
	t.Helper()
	root, dir := repositoryRoot(t), t.TempDir()
	for _, program := range programs {
		if err := os.CopyFS(filepath.Join(dir, filepath.Base(program)), os.DirFS(filepath.Join(root, program))); err != nil {
			t.Fatal(err)
		}
	}
	writeFile(t, filepath.Join(dir, "go.mod"), fmt.Appendf(nil, "module app\ngo 1.27.0\nrequire %s v0.0.0\nreplace %[1]s => %q\n", modulePath, root))
	writeFile(t, filepath.Join(dir, "go.sum"), []byte(textOf(t, filepath.Join(root, "go.sum"))))
	// The module finds all its imports by itself. It is built in a workspace, because Go would compile our packages
	// again for the version that it requires.
	for _, command := range [][]string{{"list", "-mod=mod", "-deps", "./..."}, {"work", "init", ".", root}, {"build", "-o", "bin/", "./..."}} {
		if _, err := stdoutOf("go", append([]string{"-C", dir}, command...)...); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "bin")
}

// runPart runs a program of the manual in the member's data directory, where it finds its certificates.
func (m *member) runPart(program string, flags ...string) {
	m.log = &output{}
	args := []string{"-c", `cd "$0" && exec "$@"`, m.dataDir(), program, "-address", m.address()}
	args = append(args, flags...)
	for _, peer := range m.c.members {
		args = append(args, peer.address())
	}
	m.runProgram("sh", nil, args...)
}

// awaitLine waits until a member prints a further line that matches, and returns the first group.
func (m *member) awaitLine(pattern string) (group string) {
	m.c.t.Helper()
	from := len(m.log.String())
	m.c.until(fmt.Sprintf("node %d prints %s", m.id, pattern), patience, func(context.Context) error {
		match := regexp.MustCompile(`(?m)^` + pattern + ` +<nil>$`).FindStringSubmatch(m.log.String()[from:])
		if match == nil {
			return errors.New("it hasn't")
		}
		group = match[1]
		return nil
	})
	return group
}

// TestPartsAlone runs the programs of docs/cluster/raft.md and membership.md.
func TestPartsAlone(t *testing.T) {
	t.Parallel()
	bin := buildOutside(t, "node/examples/counter", "node/examples/members", "node/e2e/testdata/remoteonly")
	counter, members := filepath.Join(bin, "counter"), filepath.Join(bin, "members")
	t.Run("size", func(t *testing.T) {
		base := len(textOf(t, filepath.Join(bin, "remoteonly")))
		for _, program := range []string{filepath.Join(bin, "remoteonly"), members, counter} {
			info, err := buildinfo.ReadFile(program)
			if err != nil {
				t.Fatal(err)
			}
			size := len(textOf(t, program))
			t.Logf("%s: %.1f MB, %.2f times the remote's, %d modules", filepath.Base(program), float64(size)/1e6, float64(size)/float64(base), len(info.Deps))
			if size > base/100*140 {
				t.Error("want at most 1.40 times")
			}
		}
	})
	t.Run("swim", func(t *testing.T) {
		t.Parallel()
		c := newCluster(t, 3)
		see := func(view string, seenBy []*member) {
			for _, m := range seenBy {
				m.awaitLine(`map\[(` + view + `)\]`)
			}
		}
		for _, m := range c.members {
			m.runPart(members)
		}
		see("1:true 2:true 3:true", c.members)
		c.members[0].kill()
		see("1:false 2:true 3:true", c.members[1:])
		c.members[0].runPart(members)
		see("1:true 2:true 3:true", c.members)
		c.members[1].kill()
		c.members[1].runPart(members) // before the others have noticed
		see("1:true 2:true 3:true", c.members)
	})
	t.Run("raft", func(t *testing.T) {
		t.Parallel()
		c, counts := newCluster(t, 3), countChecker(t)
		for _, m := range c.members {
			m.runPart(counter)
		}
		for i, m := range c.members { // one of them leads when it is killed
			counts(m)
			m.kill()
			counts(c.members[(i+1)%3])
			m.runPart(counter)
		}
		counts(c.members[2])
	})
	t.Run("raft_lost_majority", func(t *testing.T) {
		t.Parallel()
		counterOutlivesItsMajority(t, counter)
	})
	t.Run("raft_machines", func(t *testing.T) {
		t.Parallel()
		counterOutlivesItsMachines(t, counter)
	})
}

// countChecker returns a function that waits until members count on. It fails if a sum has been acknowledged twice, or
// is not above that of the last call, which is how a lost command shows.
func countChecker(t *testing.T) func(...*member) {
	acknowledged, logs := 0, map[*output]bool{}
	return func(members ...*member) {
		t.Helper()
		for _, m := range members {
			m.awaitLine(`value: *(\d+)`) // this proposal may have begun before the last call
			sum, _ := strconv.Atoi(m.awaitLine(`value: *(\d+)`))
			if sum <= acknowledged {
				t.Fatalf("node %d counts %d after %d", m.id, sum, acknowledged)
			}
			acknowledged = sum
			logs[m.log] = true
		}
		seen := map[string]bool{}
		for log := range logs {
			for _, match := range regexp.MustCompile(`(?m)^value: *(\d+) +<nil>$`).FindAllStringSubmatch(log.String(), -1) {
				if seen[match[1]] {
					t.Fatalf("the sum %s was acknowledged twice", match[1])
				}
				seen[match[1]] = true
			}
		}
	}
}

// awaitOutput waits until one of the members has printed something that matches since its start.
func (c *cluster) awaitOutput(pattern string, members ...*member) {
	c.t.Helper()
	wanted := regexp.MustCompile(pattern)
	c.until("a node prints "+pattern, time.Minute+patience, func(context.Context) error {
		for _, m := range members {
			if wanted.MatchString(m.log.String()) {
				return nil
			}
		}
		return errors.New("none has")
	})
}

// counterOutlivesItsMachines follows the manual through a long absence, new addresses and the replacement of all initial voters.
func counterOutlivesItsMachines(t *testing.T, counter string) {
	c, counts := newCluster(t, 3), countChecker(t)
	for _, m := range c.members {
		m.runPart(counter)
	}
	counts(c.members...)
	c.add(4).runPart(counter)
	counts(c.members[3])

	away := c.members[2]
	away.kill()
	c.awaitOutput(`(?s)node 3 was silent.*membership changed`, c.members...)
	away.runPart(counter)
	counts(away)

	for _, m := range c.members {
		m.kill()
		m.main = freeport.Ports(t, 1)[0]
		m.runPart(counter)
		counts(m)
	}
	port := c.members[3].main
	for _, m := range c.members { // all at once, each to the address of another
		m.kill()
		m.main, port = port, m.main
	}
	for _, m := range c.members {
		m.runPart(counter)
	}
	counts(c.members...)

	for id := 5; id <= 7; id++ {
		old := c.members[0]
		c.members = c.members[1:]
		m := c.add(id)
		m.runPart(counter, "-replaces", strconv.Itoa(old.id))
		c.awaitOutput(`replaced \d <nil>`, m)
		old.kill()
		old.runPart(counter)
		c.awaitOutput(`<nil> this node was removed`, old)
		old.kill()
		counts(m)
	}
	for _, m := range c.members {
		m.kill()
	}
	for _, m := range c.members {
		m.runPart(counter)
	}
	counts(c.members...)
}
