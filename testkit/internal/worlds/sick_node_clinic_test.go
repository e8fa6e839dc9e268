package worlds_test

import (
	"context"
	"errors"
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
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

// The one-way distances between nodes.
const (
	zonesApart   = 750 * time.Microsecond
	regionsApart = 30 * time.Millisecond
)

// callers says on which nodes the calls begin.
type callers string

const (
	elsewhere    callers = "on the other nodes"
	everywhere   callers = "on all nodes"
	onThePatient callers = "on the patient"
)

// chart describes a cluster and its load. Each node has a zone of its own.
type chart struct {
	nodes, partitions int
	distance          time.Duration
	topic             bool
	preferred         bool // the operator prefers the patient's zone
	callers           callers
	rate, payload     int // calls a second, and the bytes that each one stores
	cost              time.Duration
}

type bed struct{ Note string }

// clinic is a cluster in which one node, the patient, leads and then falls ill.
type clinic struct {
	chart
	w     *testkit.World
	rand  *rand.Rand
	story string
	disk  testkit.DiskModel
	write *ringactor.Method[bed, string, int]

	patient  *testkit.Node
	newKeys  bool
	cured    bool
	verdicts int
	calls    int
	refusals []error // for a budget or a shortage
}

// runClinic plays a script in the cluster that draw describes.
func runClinic(t *testing.T, draw func(*rand.Rand) chart, script func(*clinic)) {
	testkit.Run(t, testkit.Scenario{Parallel: true, Vary: func(r *rand.Rand, s *testkit.Scenario) {
		c := &clinic{chart: draw(r)}
		c.disk.SyncLatency = testkit.Dist{Min: 3500 * time.Microsecond, Tail: 500 * time.Microsecond}
		wards := ringactor.Define[bed]("ward", ringactor.Partitions(uint32(c.partitions)))
		c.write = ringactor.Handle(wards, "Write", func(_ *ringactor.Turn, b *bed, note string) (int, error) {
			c.w.Spend(c.cost)
			b.Note = note
			return len(note), nil
		})
		s.Nodes, s.Kinds, s.For = c.nodes, []ringactor.Kind{wards.Kind}, time.Millisecond
		s.Net.Latency, s.Disk = testkit.Dist{Min: c.distance, Tail: 100 * time.Microsecond}, c.disk
		s.Configure = func(id int, cfg *node.Config) {
			cfg.Raft.SnapshotThreshold, cfg.Raft.Profile, cfg.Zone = 10_000, "default", strconv.Itoa(id)
		}
		s.Setup = func(w *testkit.World) {
			if c.begin(w); w.Failure() == nil {
				script(c)
				c.cure()
				t.Logf("seed %d: %+v%s", w.Seed(), c.chart, c.story)
			}
		}
	}})
}

func (c *clinic) require(promise string, ok bool, format string, args ...any) {
	c.w.Require("sick node: "+promise, ok, "%+v%s: %s", c.chart, c.story, fmt.Sprintf(format, args...))
}

// begin chooses a patient that leads a partition of the kind, one of the topic, and the metadata if it votes there.
func (c *clinic) begin(w *testkit.World) {
	c.w, c.rand = w, w.Rand("clinic")
	inside.Of(w).OnWarning("this node is slower than its peers", func(map[string]any) { c.verdicts++ })
	leader := stage.Formed(w)
	w.RunFor(20 * time.Second) // for the leaders to settle
	if c.topic {
		_, err := partition.Reply[*partition.TopicCreated](leader.Ask(actors.NameRing, &partition.CreateTopic{Name: "charts", Partitions: 5, ReplicationFactor: 3}, 5*time.Second))
		c.require("the topic is created", err == nil, "%v", err)
	}
	for _, n := range w.Nodes() {
		if slices.Contains(c.ledBy(n), "ward") {
			c.patient = n
		}
	}
	if c.require("the kind has a leader", c.patient != nil, "none"); c.patient == nil {
		return
	}
	leader.Ask(actors.RaftName(actors.GroupMeta), &consensus.TransferLeadership{ToReplica: c.patient.Replica()}, 5*time.Second)
	if c.preferred {
		prefer := &metadata.SetConfig{Key: leaderrank.Cluster().Key(), Value: []byte(strconv.Itoa(c.patient.ID()))}
		_, err := consensus.Reply[*consensus.Proposed](leader.Ask(actors.NameMetadata, consensus.NewPropose(prefer), 5*time.Second))
		c.require("the zone is preferred", err == nil, "%v", err)
		w.RunFor(20 * time.Second)
	}
}

// groupsOn returns the status of each replica on a node.
func groupsOn(n *testkit.Node) (all []*consensus.Status) {
	for _, group := range n.Disk().Groups() {
		if status, err := consensus.Reply[*consensus.Status](n.Ask(actors.RaftName(group), &consensus.GetStatus{}, time.Second)); err == nil {
			all = append(all, status)
		}
	}
	return all
}

// ledBy returns the kind or topic of each partition that a node leads, and the name of the metadata.
func (c *clinic) ledBy(n *testkit.Node) (names []string) {
	for _, status := range groupsOn(n) {
		name := status.GetGroup()
		if id, ok := partition.ParseGroup(name); ok {
			name = id.Kind
		}
		if status.GetRole() == consensus.RoleLeader {
			names = append(names, name)
		}
	}
	for p := range c.w.View().Table().PartitionsOf("charts") {
		if p.Leader == n.NodeID() {
			names = append(names, p.Topic)
		}
	}
	return names
}

// elections returns a number that grows with each change of a leader.
func (c *clinic) elections() (sum uint64) {
	for _, n := range c.w.Nodes() {
		for _, status := range groupsOn(n) {
			sum += status.GetTerm()
		}
	}
	for p := range c.w.View().Table().PartitionsOf("charts") {
		sum += p.LeaderEpoch
	}
	return sum
}

// call makes one write. A failure counts as the whole timeout.
func (c *clinic) call(then func(took time.Duration)) {
	const timeout = 5 * time.Second
	c.calls++
	from, key, began := c.w.Nodes(), c.calls%59, c.w.Now()
	switch c.callers {
	case elsewhere:
		from = c.w.NodesWithout(c.patient)
	case onThePatient:
		from = []*testkit.Node{c.patient}
	}
	if c.newKeys {
		key = c.calls
	}
	n, note := from[c.calls%len(from)], strconv.Itoa(c.calls)+strings.Repeat(".", c.payload)
	inside.OfNode(n).GoWithin(timeout, func(ctx context.Context) {
		_, err := c.write.Request(ctx, n.Running(), strconv.Itoa(key), note)
		if errors.Is(err, ringactor.ErrOverBudget) {
			c.refusals = append(c.refusals, err)
		}
		if err != nil {
			then(timeout)
			return
		}
		then(c.w.Now() - began)
	})
}

// serve calls at the chart's rate, and returns the mean time of the calls.
func (c *clinic) serve(seconds int) time.Duration {
	var sum time.Duration
	calls, ended := c.rate*seconds, 0
	for range calls {
		c.call(func(took time.Duration) { sum, ended = sum+took, ended+1 })
		c.w.RunFor(time.Second / time.Duration(c.rate))
	}
	c.w.RunUntil(func() bool { return ended == calls }, time.Minute)
	return (sum / time.Duration(calls)).Round(100 * time.Microsecond)
}

// findings returns what the status says for some causes.
func (c *clinic) findings(causes ...client.Cause) []client.Finding {
	answer, err := c.w.NodesWithout(c.patient)[0].Ask(actors.NameNode, &node.GetDiagnosis{}, 5*time.Second)
	status, ok := answer.(*client.Diagnosis)
	c.require("the status answers", ok, "%v", err)
	if !ok {
		return nil
	}
	return slices.DeleteFunc(status.Findings, func(f client.Finding) bool { return !slices.Contains(causes, f.Cause) })
}

type ailment struct {
	name, finding string
	infect        func(*testkit.Node)
}

const (
	diskFinding      = "its disk is slow"
	processorFinding = "its CPU is starved"
)

func slowDisk(sync time.Duration) ailment {
	return ailment{fmt.Sprint("syncs of ", sync.Round(time.Millisecond)), diskFinding, func(n *testkit.Node) {
		n.Disk().SetModel(testkit.DiskModel{SyncLatency: testkit.Dist{Min: sync}})
	}}
}

func (c *clinic) stallingDisk(stall, every time.Duration) ailment {
	return ailment{fmt.Sprint("stalls of ", stall.Round(time.Millisecond)), diskFinding, func(n *testkit.Node) {
		c.repeat(every, func() {
			n.Disk().Stall(true)
			c.w.After(stall, func() { n.Disk().Stall(false) })
		})
	}}
}

func (c *clinic) starvedProcessor(pause, every time.Duration) ailment {
	return ailment{fmt.Sprint("pauses of ", pause.Round(time.Millisecond)), processorFinding, func(n *testkit.Node) {
		c.repeat(every, func() {
			for late := time.Duration(0); late < pause; late += 5 * time.Millisecond { // a node can't be paused during a turn
				c.w.After(late, func() { n.Pause(pause - late) })
			}
		})
	}}
}

func (c *clinic) slowLinks(oneWay time.Duration) ailment {
	return ailment{fmt.Sprint("links slower by ", 2*oneWay.Round(time.Millisecond)), "its links are slow", func(n *testkit.Node) { c.w.Net().Degrade(n.ID(), oneWay, 0) }}
}

func (c *clinic) lossyLinks(loss float64) ailment {
	return ailment{fmt.Sprintf("%.0f %% loss", 100*loss), "its links lose packets", func(n *testkit.Node) { c.w.Net().Degrade(n.ID(), 0, loss) }}
}

// failCheckpoints lets a node write its log, but no checkpoint, and asks for one at once.
func (c *clinic) failCheckpoints(n *testkit.Node) {
	model := c.disk
	model.SnapshotErr = 1
	n.Disk().SetModel(model)
	for _, group := range n.Disk().Groups() {
		if group != actors.GroupMeta {
			n.Request(actors.RaftName(group), &consensus.TakeSnapshot{}, time.Second, func(any, error) {})
		}
	}
}

// fillDisk first takes the disk's reserve, and ten seconds later the rest.
func (c *clinic) fillDisk(n *testkit.Node) {
	n.Running().Store().Budget.SetDiskFull(true)
	c.w.After(10*time.Second, func() { c.failCheckpoints(n) })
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
		n.Running().Store().Budget.SetDiskFull(false)
	}
}
