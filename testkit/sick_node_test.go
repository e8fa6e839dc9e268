package testkit_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/await"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

// TestSickNode makes one node slow without letting it fail. The seeds take the ailments in turn. Of every seven,
// one makes all nodes equally slow, and one puts a healthy cluster under full load.
func TestSickNode(t *testing.T) {
	await.Medium(t)
	testkit.Run(t, testkit.Scenario{Parallel: true, Vary: func(r *rand.Rand, s *testkit.Scenario) {
		c := newClinic(r, s)
		s.Setup = func(w *testkit.World) {
			if c.begin(w); w.Failure() != nil {
				return
			}
			switch all, turn := c.ailments(), int((w.Seed()-1)%7); turn {
			case len(all):
				c.allAreSick(all[c.rand.IntN(len(all))])
			case len(all) + 1:
				c.fullLoad()
			default:
				c.oneIsSick(all[turn])
			}
			t.Logf("seed %d: %s", w.Seed(), c.story)
		}
	}})
}

func TestSicknessOutranksThePreferredZone(t *testing.T) {
	await.Medium(t)
	runZoneCase(t, []string{"a", "b", "c"}, func(c *zoneCase, w *testkit.World) {
		c.prefer("a")
		c.awaitLeadersOn("at first", 1)
		disk, writer := w.Node(1).Disk(), clinic{w: w}
		usual := disk.Model()
		disk.SetModel(testkit.DiskModel{SyncLatency: testkit.Dist{Min: 90 * time.Millisecond}})
		writer.repeat(500*time.Millisecond, func() {
			c.witness().Request(actors.NameMetadata, consensus.NewPropose(&metadata.Noop{}), time.Second, func(any, error) {})
		})
		c.awaitLeadersOn("while the zone's only node is slow", 2, 3)
		w.RunFor(time.Minute) // for the balance between the others
		c.expectNoElections(time.Minute)
		writer.cured = true
		disk.SetModel(usual)
		c.awaitLeadersOn("after its recovery", 1)
	})
}

// clinic is one seed of TestSickNode.
type clinic struct {
	w     *testkit.World
	rand  *rand.Rand
	story string

	distance time.Duration // one way
	disk     testkit.DiskModel
	cost     time.Duration // of a turn
	add      *ringactor.Method[sacks, int, int]

	patient  *testkit.Node
	cured    bool
	verdicts int
	calls    int
}

type ailment struct {
	name, finding string
	infect        func(*testkit.Node)
}

func newClinic(r *rand.Rand, s *testkit.Scenario) *clinic {
	c := &clinic{distance: []time.Duration{750 * time.Microsecond, 30 * time.Millisecond}[r.IntN(2)]}
	c.disk.SyncLatency = testkit.Dist{Min: 3500 * time.Microsecond, Tail: 500 * time.Microsecond}
	partitions := uint32(1 + 2*r.IntN(2))
	wards := ringactor.Define[sacks]("ward", ringactor.Partitions(partitions))
	c.add = ringactor.Handle(wards, "Add", func(_ *ringactor.Turn, s *sacks, n int) (int, error) {
		c.w.Spend(c.cost)
		s.Count += n
		return s.Count, nil
	})
	s.Nodes, s.Kinds, s.For = 3+2*(r.IntN(4)/3), []ringactor.Kind{wards.Kind}, time.Millisecond
	s.Net.Latency, s.Disk = testkit.Dist{Min: c.distance, Tail: 100 * time.Microsecond}, c.disk
	s.Configure = func(id int, cfg *node.Config) {
		cfg.Raft.SnapshotThreshold, cfg.Raft.Profile, cfg.Zone = 10_000, "default", strconv.Itoa(id)
	}
	c.story = fmt.Sprintf("%d nodes, %d partitions, round trip %v", s.Nodes, partitions, 2*c.distance)
	return c
}

func (c *clinic) ailments() []ailment {
	severity := 1 + c.rand.Float64()
	scaled := func(d time.Duration) time.Duration { return time.Duration(severity * float64(d)) }
	return []ailment{
		{"slow disk", "its disk is slow", func(n *testkit.Node) {
			n.Disk().SetModel(testkit.DiskModel{SyncLatency: testkit.Dist{Min: scaled(45 * time.Millisecond)}})
		}},
		{"lossy links", "its links lose packets", func(n *testkit.Node) { c.w.Net().Degrade(n.ID(), 0, 0.05*severity) }},
		{"starved processor", "its processor is starved", func(n *testkit.Node) {
			c.repeat(scaled(100*time.Millisecond), func() { n.Pause(scaled(90 * time.Millisecond)) })
		}},
		{"slow links", "its links are slow", func(n *testkit.Node) { c.w.Net().Degrade(n.ID(), scaled(c.distance+20*time.Millisecond), 0) }},
		{"stalling disk", "its disk is slow", func(n *testkit.Node) {
			c.repeat(scaled(time.Second), func() {
				n.Disk().Stall(true)
				c.w.After(scaled(300*time.Millisecond), func() { n.Disk().Stall(false) })
			})
		}},
	}
}

func (c *clinic) repeat(every time.Duration, f func()) {
	if !c.cured {
		f()
		c.w.After(every, func() { c.repeat(every, f) })
	}
}

func (c *clinic) cure() {
	c.cured = true
	c.w.Net().ClearFaults()
	for _, n := range c.w.Nodes() {
		n.Disk().SetModel(c.disk)
	}
}

func (c *clinic) require(promise string, ok bool, format string, args ...any) {
	c.w.Require("sick node: "+promise, ok, "%s: %s", c.story, fmt.Sprintf(format, args...))
}

// begin chooses a patient that leads a partition of the kind, one of a topic, and the metadata if it votes there.
func (c *clinic) begin(w *testkit.World) {
	c.w, c.rand = w, w.Rand("clinic")
	w.OnWarning("this node is slower than its peers, and gives up its leaderships", func(map[string]any) { c.verdicts++ })
	leader := stage.Formed(w)
	w.RunFor(20 * time.Second) // for the leaders to settle
	_, err := partition.Reply[*partition.TopicCreated](leader.Ask(actors.NameRing, &partition.CreateTopic{Name: "charts", Partitions: 5, ReplicationFactor: 3}, 5*time.Second))
	c.require("the topic is created", err == nil, "%v", err)
	for _, n := range w.Nodes() {
		if slices.Contains(c.ledBy(n), "ward") {
			c.patient = n
		}
	}
	c.require("the kind has a leader", c.patient != nil, "none")
	if c.patient != nil {
		leader.Ask(actors.RaftName(actors.GroupMeta), &consensus.TransferLeadership{ToReplica: c.patient.Replica()}, 5*time.Second)
	}
}

// ledBy returns the kind or topic of each partition that a node leads, and the name of the metadata.
func (c *clinic) ledBy(n *testkit.Node) (names []string) {
	for _, group := range n.Disk().Groups() {
		status, _ := consensus.Reply[*consensus.Status](n.Ask(actors.RaftName(group), &consensus.GetStatus{}, time.Second))
		if id, ok := partition.ParseGroup(group); ok {
			group = id.Kind
		}
		if status.GetRole() == consensus.RoleLeader {
			names = append(names, group)
		}
	}
	for p := range c.w.View().Table().PartitionsOf("charts") {
		if p.Leader == n.NodeID() {
			names = append(names, p.Topic)
		}
	}
	return names
}

// call writes through one of the other nodes. A failure counts as the whole timeout.
func (c *clinic) call(then func(took time.Duration)) {
	const timeout = 5 * time.Second
	c.calls++
	others, key, began := c.w.NodesWithout(c.patient), strconv.Itoa(c.calls%50), c.w.Now()
	n := others[c.calls%len(others)]
	n.GoWithin(timeout, func(ctx context.Context) {
		if _, err := c.add.Request(ctx, n.Running(), key, 1); err != nil {
			then(timeout)
			return
		}
		then(c.w.Now() - began)
	})
}

// serve makes twenty calls a second, and returns their mean latency.
func (c *clinic) serve(seconds int) time.Duration {
	var sum time.Duration
	calls, ended := 20*seconds, 0
	for range calls {
		c.call(func(took time.Duration) { sum, ended = sum+took, ended+1 })
		c.w.RunFor(50 * time.Millisecond)
	}
	c.w.RunUntil(func() bool { return ended == calls }, time.Minute)
	return sum / time.Duration(calls)
}

func (c *clinic) findings() []client.Finding {
	answer, err := c.w.NodesWithout(c.patient)[0].Ask(actors.NameNode, &node.GetDiagnosis{}, 5*time.Second)
	status, ok := answer.(*client.Diagnosis)
	c.require("the status answers", ok, "%v", err)
	if !ok {
		return nil
	}
	return slices.DeleteFunc(status.Findings, func(f client.Finding) bool { return f.Cause != client.CauseNodeSlow })
}

func (c *clinic) oneIsSick(a ailment) {
	c.serve(1) // opens the connections
	usual := c.serve(3)
	a.infect(c.patient)
	sick := c.serve(5)
	c.serve(24)
	led, found := c.ledBy(c.patient), c.findings()
	after := c.serve(10)
	c.story += fmt.Sprintf(", %s: %v, then %v, then %v", a.name, usual.Round(time.Millisecond), sick.Round(time.Millisecond), after.Round(time.Millisecond))
	c.require("callers get their latency back", after < 2*usual, "it leads %v; %+v", led, found)
	named := len(found) == 1 && slices.Equal(found[0].Nodes, []uint64{c.patient.NodeID()}) && strings.Contains(found[0].Message, a.finding)
	c.require("the status names the node and the cause", named, "%+v", found)
	c.require("it leads nothing", len(led) == 0, "%v", led)

	for range 10 { // longer than the probation and the balancer's delay
		c.serve(2)
		led = c.ledBy(c.patient)
		c.require("nothing comes back", len(led) == 0, "%v", led)
	}
	c.require("the verdict lasts", len(c.findings()) == 1 && c.verdicts == 1, "%d verdicts", c.verdicts)

	c.cure()
	c.serve(10)
	c.w.RunFor(80 * time.Second)
	led, found = c.ledBy(c.patient), c.findings()
	c.require("it leads again", slices.Contains(led, "ward") && slices.Contains(led, "charts") && len(found) == 0, "%v; %+v", led, found)
}

func (c *clinic) allAreSick(a ailment) {
	c.story += ", on all nodes: " + a.name
	c.serve(3)
	for _, n := range c.w.Nodes() {
		c.w.After(time.Duration(c.rand.Int64N(int64(time.Second))), func() { a.infect(n) })
	}
	c.serve(40)
	c.require("equals stay", c.verdicts == 0, "%+v", c.findings())
	c.cure()
}

func (c *clinic) fullLoad() {
	c.cost = time.Duration(10+c.rand.IntN(90)) * time.Millisecond
	c.story += fmt.Sprintf(", full load with turns of %v", c.cost)
	var next func(time.Duration)
	next = func(time.Duration) {
		if !c.cured {
			c.call(next)
		}
	}
	for range 32 {
		next(0)
	}
	c.w.RunFor(30 * time.Second)
	c.require("load is no sickness", c.verdicts == 0, "%+v", c.findings())
	c.cure()
	c.w.RunFor(5 * time.Second)
}
