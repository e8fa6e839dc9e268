//go:build long

package surveytest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/health/survey"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// faults are those of all machines of a cluster.
type faults struct {
	noSnapshot bool
}

type machine struct {
	consensus.Machine
	*faults
}

func (m machine) Snapshot() (io.WriterTo, error) {
	if m.noSnapshot {
		return nil, errors.New("out of ink")
	}
	return m.Machine.Snapshot()
}

// cluster is a simulated cluster with the kind "store".
type cluster struct {
	*testkit.World
	*faults
}

// simulate runs a script once the redundancy is complete.
func simulate(t *testing.T, nodes int, partitions uint32, script func(cluster)) {
	t.Helper()
	simulateWith(t, nodes, partitions, nil, script)
}

func simulateWith(t *testing.T, nodes int, partitions uint32, configure func(int, *node.Config), script func(cluster)) {
	t.Helper()
	simulateIn(t, testkit.Scenario{Nodes: nodes, Configure: configure}, partitions, script)
}

func simulateIn(t *testing.T, s testkit.Scenario, partitions uint32, script func(cluster)) {
	t.Helper()
	f := &faults{}
	kind := ringactor.Kind{Name: "store", Type: metadata.KindMachine, Partitions: partitions, ReplicationFactor: 3, Open: func(partition.Group) ringactor.Replica {
		return ringactor.Replica{Machine: func() consensus.Machine { return machine{metadata.New(), f} }}
	}}
	s.For, s.Kinds = time.Millisecond, []ringactor.Kind{kind}
	s.Setup = func(w *testkit.World) {
		*f = faults{}
		c := cluster{w, f}
		w.AwaitLeader(10 * time.Second)
		c.wait(1)
		script(c)
	}
	testkit.Run(t, s)
}

func ask[T any](c cluster, id int, name string, request any) *T {
	res, err := c.Node(id).Ask(name, request, 20*time.Second)
	answer, ok := res.(*T)
	c.Require("the node answers", ok, "node %d answers %T with %v, %v", id, request, res, err)
	if !ok {
		return new(T)
	}
	return answer
}

func (c cluster) view(id int) *survey.View {
	return ask[survey.View](c, id, actors.NameHealth, &survey.GetView{})
}

func (c cluster) unready(id int) string {
	return ask[survey.Readiness](c, id, actors.NameHealth, &survey.GetReadiness{}).Missing
}

// until polls until nothing is missing.
func (c cluster) until(name string, missing func() string) {
	for end := c.Now() + 2*time.Minute; c.Failure() == nil && !c.Stopped(); c.RunFor(50 * time.Millisecond) {
		text := missing()
		if text == "" {
			return
		}
		c.Require(name, c.Now() < end, "%s", text)
	}
}

func (c cluster) wait(id int) {
	c.until("the redundancy is complete", func() string { return c.view(id).Redundancy().Missing })
}

func (c cluster) diagnosis(id int) *client.Diagnosis {
	return ask[client.Diagnosis](c, id, actors.NameNode, &node.GetDiagnosis{})
}

// finds waits for a finding with these words.
func (c cluster) finds(id int, cause client.Cause, words ...string) {
	c.until("the status reports "+string(cause), func() string {
		d := c.diagnosis(id)
		for _, f := range d.Findings {
			if f.Cause == cause && !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(f.Message+f.NextStep, w) }) {
				return ""
			}
		}
		return fmt.Sprint(d)
	})
}

func (c cluster) requireHealthy(id int) {
	d := c.diagnosis(id)
	c.Require("the cluster is healthy", d.Verdict == client.VerdictHealthy, "%v", d)
}

// replicas returns the actors of the partitions.
func (c cluster) replicas() []string {
	var names []string
	table := c.View().Table()
	for p := range table.KindPartitions() {
		names = append(names, actors.RaftName(table.Kind(p.Kind).Group(p).Name()))
	}
	return names
}

func (c cluster) write() {
	for _, name := range c.replicas() {
		ask[consensus.Proposed](c, 1, name, consensus.NewPropose(&metadata.SetConfig{Key: "k", Value: []byte("v")}))
	}
}

// requireVoter asks the replicas of a node themselves.
func (c cluster) requireVoter(id int) {
	for _, name := range append(c.replicas(), actors.RaftName(actors.GroupMeta)) {
		st := ask[consensus.Status](c, id, name, &consensus.GetStatus{})
		votes := slices.ContainsFunc(st.GetVoters(), func(p *consensus.Peer) bool { return p.GetReplica() == c.Node(id).Replica() })
		c.Require("the replica votes", votes, "%v", st)
	}
}

func (c cluster) replaceDisk(id int) {
	c.Node(id).Crash(testkit.LoseUnsynced)
	c.Node(id).Wipe()
	c.Node(id).Restart()
	c.RunFor(time.Millisecond)
}
