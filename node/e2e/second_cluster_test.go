//go:build long

package e2e

import (
	"context"
	"errors"
	"os"
	"testing"
)

// wipe replaces the disk of a node that doesn't run with one that has only certificates.
func (m *member) wipe() {
	m.c.t.Helper()
	if err := os.RemoveAll(m.dataDir()); err != nil {
		m.c.t.Fatal(err)
	}
	m.c.certify(m.c.ca, uint64(m.id), m.dataDir())
}

// TestFirstNodeFormsNoSecondCluster takes the state from the only node that raft.peers names.
func TestFirstNodeFormsNoSecondCluster(t *testing.T) {
	t.Parallel()
	c := newAppCluster(t, 3)
	c.programs.app = ""
	first, others := c.members[0], c.members[1:]
	for _, m := range c.members {
		m.peers = []string{first.address()}
	}
	c.start(c.members...)
	c.wait(first, 3)
	c.write(first, "before")
	clusterID := c.status(first).ClusterID
	joins := func() {
		t.Helper()
		c.ready(first)
		if got := c.status(first).ClusterID; got != clusterID {
			t.Fatalf("node 1 belongs to cluster %s, the others to %s", got, clusterID)
		}
		c.wait(first, 3)
		c.reads(first, "before")
	}

	c.stop(first)
	first.wipe()
	c.start(first)
	joins()

	for _, m := range c.members {
		m.kill()
	}
	c.command(first, "recover", "reset", "--config", first.config)
	first.log = &output{}
	c.start(first)
	c.until("node 1 says what it waits for", patience, func(context.Context) error {
		if len(first.log.lines("former cluster", others[0].address())) == 0 {
			return errors.New("no such line")
		}
		return nil
	})
	c.start(others...)
	joins()
	c.noPanics()
}
