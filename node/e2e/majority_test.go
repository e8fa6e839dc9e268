//go:build long && unix

package e2e

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// majorityStory starts nodes that want five voters. Node 3 is down while 4 and 5 join and become voters. Then 1 and 2 are
// lost, and 3 returns, which knows neither of the others.
func majorityStory(c *cluster, start func(*member), commits func(m *member, voters int)) {
	var first []string
	for _, m := range c.members[:3] {
		first = append(first, m.address())
	}
	for _, m := range c.members {
		m.peers = first
	}
	run := func(voters int, members ...*member) {
		for _, m := range members {
			start(m)
		}
		for _, m := range members {
			commits(m, voters)
		}
	}
	run(3, c.members[:3]...)
	c.members[2].kill()
	run(5, c.members[3:]...)
	c.members[0].kill()
	c.members[1].kill()
	run(5, c.members[2])
}

func TestSurvivingMajorityElects(t *testing.T) {
	t.Parallel()
	t.Run("raftnode", func(t *testing.T) {
		t.Parallel()
		c := newCluster(t, 5)
		program := mustBuild(t, "node/e2e/internal/voter")
		majorityStory(c, func(m *member) {
			m.runProgram("sh", nil, append([]string{"-c", `cd "$0" && exec "$@"`, m.dataDir(), program, m.address()}, m.peers...)...)
		}, func(m *member, voters int) {
			m.awaitLine(fmt.Sprintf("(%d)", voters))
		})
	})
	t.Run("full nodes", func(t *testing.T) {
		t.Parallel()
		electWithFullNodes(newCluster(t, 5))
	})
}

// Only the node that was away has this version.
func TestUpgradedNodeCompletesAMajority(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 5)
	old := lastRelease().build(t).node
	for _, m := range c.members {
		if m.id != 3 {
			m.binary = old
		}
	}
	electWithFullNodes(c)
}

func electWithFullNodes(c *cluster) {
	majorityStory(c, func(m *member) {
		m.environment = []string{"RIVVEN_RAFT_TARGET_VOTERS=5"}
		m.start()
	}, func(m *member, voters int) {
		c.ready(m)
		cl := m.client()
		c.until(fmt.Sprintf("node %d commits with %d voters", m.id, voters), patience, func(ctx context.Context) error {
			group, err := cl.Group("meta").Status(ctx)
			if err != nil {
				return err
			}
			if n := len(slices.DeleteFunc(group.Replicas, func(r client.RaftReplica) bool { return !r.Voter })); n != voters {
				return fmt.Errorf("there are %d", n)
			}
			_, err = cl.PutConfig(ctx, "key", []byte("value"))
			return err
		})
	})
	cl := c.members[3].client()
	c.until("the status misses only nodes 1 and 2", patience, func(ctx context.Context) error {
		status, err := cl.Status(ctx)
		if err != nil {
			return err
		}
		for _, f := range status.Diagnosis.Findings {
			if f.Cause == client.CauseLostQuorum || f.Cause == client.CauseNodeDown && f.Nodes[0] > 2 {
				return fmt.Errorf("%+v", f)
			}
		}
		return nil
	})
}
