package node_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// tryGroup starts a node with one group, or a full node for the group of the metadata.
func (f *fleet) tryGroup(t *testing.T, i int, group string) (*node.Node, error) {
	if group == actors.GroupMeta {
		return f.tryStart(f.config(i))
	}
	cfg := node.RaftConfig{Node: f.config(i), Group: group, Machine: func() consensus.Machine { return &counter{} }}
	return node.StartRaft(t.Context(), cfg, node.WithLogger(f.log))
}

func (f *fleet) startGroup(t *testing.T, i int, group string) *node.Node {
	t.Helper()
	n, err := f.tryGroup(t, i, group)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestDirectoryOfAnotherGroupIsRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ owner, other string }{{"jobs", "locks"}, {"jobs", actors.GroupMeta}, {actors.GroupMeta, "jobs"}} {
		t.Run(c.other+" on "+c.owner, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, 1)
			runOwner := func() {
				n := f.startGroup(t, 0, c.owner)
				defer n.Shutdown(t.Context())
				f.ready(n)
				until(t, "a read", 20*time.Second, func() error {
					_, err := consensus.Reply[*consensus.ReadIndexed](live.Ask(t.Context(), n.System(), n.Group(), &consensus.ReadIndex{}))
					return err
				})
			}
			runOwner()
			n, err := f.tryGroup(t, 0, c.other)
			if err == nil {
				n.Shutdown(t.Context())
				t.Fatal("the node has started")
			}
			if text := err.Error(); !strings.Contains(text, f.dataDir(0)) || !strings.Contains(text, "jobs") {
				t.Errorf("%q lacks the directory or the group", text)
			}
			runOwner()
		})
	}
}

func TestStatusOfASingleGroup(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	f := newFleet(t, 3)
	var nodes []*node.Node
	for i := range 3 {
		nodes = append(nodes, f.startGroup(t, i, "jobs"))
		defer nodes[i].Shutdown(t.Context())
	}
	f.ready(nodes...)
	until(t, "a commit", 20*time.Second, func() error {
		_, err := consensus.Reply[*wrapperspb.Int64Value](live.Ask(t.Context(), nodes[0].System(), nodes[0].Group(), consensus.NewPropose(wrapperspb.Int64(1))))
		return err
	})
	c, err := client.New(client.Config{Addresses: []string{nodes[0].AdminAddress()}})
	if err != nil {
		t.Fatal(err)
	}
	says := func(verdict client.Verdict, want ...client.Cause) {
		t.Helper()
		until(t, string(verdict), 20*time.Second, func() error {
			s, err := c.Status(t.Context())
			if err != nil {
				return err
			}
			var causes []client.Cause
			for _, found := range s.Diagnosis.Findings {
				causes = append(causes, found.Cause)
			}
			text := fmt.Sprintf("%+v", s.Diagnosis)
			misleads := strings.Contains(text, "metadata") || strings.Contains(text, "members remove")
			if s.Diagnosis.Verdict != verdict || len(s.Nodes) != 3 || !slices.Equal(causes, want) || misleads {
				return fmt.Errorf("got %+v", s)
			}
			t.Log(text, s.Nodes)
			return nil
		})
	}
	says(client.VerdictHealthy)
	until(t, "one node may stop", 20*time.Second, func() error {
		if check, err := c.CanStop(t.Context(), 3); err != nil || check.Answer != client.StopSafe {
			return errors.Join(err, fmt.Errorf("got %+v", check))
		}
		return nil
	})
	if members, err := c.Members(t.Context()); err != nil || len(members.Members) != 3 {
		t.Errorf("got the members %v, %v", members, err)
	}
	nodes[2].Shutdown(t.Context())
	says(client.VerdictDegraded, client.CauseNodeDown)
	nodes[1].Shutdown(t.Context())
	says(client.VerdictUnavailable, client.CauseLostQuorum, client.CauseNodeDown, client.CauseNodeDown)
}
