package worlds_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestSickNode makes a node slow, or short of room, without letting it fail. Each seed draws a cluster and its load.
// Of every ten seeds, five take the ailments in turn. In the others all nodes are equally slow, none is, two are, or
// one has a shortage.
func TestSickNode(t *testing.T) {
	await.Medium(t)
	runClinic(t, drawChart, func(c *clinic) {
		switch all, turn := c.ailments(), int((c.w.Seed()-1)%10); turn {
		case 5:
			c.allAreSick(all[c.rand.IntN(len(all))])
		case 6:
			c.noneIsSick()
		case 7:
			c.twoAreSick(all[c.rand.IntN(len(all))], all[c.rand.IntN(len(all))])
		case 8:
			c.oneIsShort("a full disk", c.fillDisk)
		case 9:
			c.oneIsShort("failing checkpoints", c.failCheckpoints)
		default:
			c.oneIsSick(all[turn])
		}
	})
}

func drawChart(r *rand.Rand) chart {
	c := chart{
		nodes: 3 + 2*(r.IntN(4)/3), partitions: 1 + 2*r.IntN(2), distance: []time.Duration{zonesApart, regionsApart}[r.IntN(2)],
		topic: r.IntN(4) > 0, preferred: r.IntN(3) == 0, callers: []callers{elsewhere, elsewhere, everywhere, onThePatient}[r.IntN(4)],
		rate: 20 + r.IntN(40), payload: []int{10, 1000, 10_000}[r.IntN(3)],
	}
	if r.IntN(2) == 0 { // the turns take up to nine tenths of the leaders' processors
		c.cost = time.Duration(0.9 * r.Float64() * float64(c.capacity())).Round(100 * time.Microsecond)
	}
	return c
}

// leaders returns how many nodes share the work while all are healthy.
func (c chart) leaders() int {
	if c.preferred {
		return 1
	}
	return c.partitions
}

// capacity returns the longest turn with which the leaders keep up.
func (c chart) capacity() time.Duration {
	return time.Second * time.Duration(c.leaders()) / time.Duration(c.rate)
}

// othersHaveRoom reports whether any node could easily do the patient's work as well as its own.
func (c chart) othersHaveRoom() bool { return c.leaders() == 1 || c.cost < c.capacity()/3 }

// The inputs that once went wrong.
func TestSickNodeCases(t *testing.T) {
	await.Medium(t)
	const ms = time.Millisecond
	run := func(name string, change func(*chart), script func(*clinic)) {
		t.Run(name, func(t *testing.T) {
			c := chart{nodes: 3, partitions: 1, distance: zonesApart, topic: true, callers: elsewhere, rate: 20, payload: 10}
			change(&c)
			runClinic(t, func(*rand.Rand) chart { return c }, script)
		})
	}
	run("slow links that carry 500 KB a second", func(c *chart) { c.rate, c.payload = 50, 10_000 }, func(c *clinic) {
		c.oneIsSick(c.slowLinks(100 * ms))
	})
	run("a starved leader that uses 15 % of a processor", func(c *chart) { c.cost = 7500 * time.Microsecond }, func(c *clinic) {
		c.oneIsSick(c.starvedProcessor(160*ms, 200*ms))
	})
	run("a slow disk near the callers", func(c *chart) { c.distance, c.preferred, c.callers = regionsApart, true, onThePatient }, func(c *clinic) {
		c.oneIsSick(slowDisk(25 * ms))
	})
	run("a second disk that is slower than the first", func(c *chart) { c.partitions = 3 }, func(c *clinic) {
		second := c.twoAreSick(slowDisk(25*ms), slowDisk(90*ms))
		c.require("the slower node leads nothing", len(c.ledBy(second)) == 0, "%v", c.ledBy(second))
	})
	run("a leader's checkpoints fail", func(*chart) {}, func(c *clinic) { c.oneIsShort("failing checkpoints", c.failCheckpoints) })
	run("a follower's disk is full", func(*chart) {}, func(c *clinic) {
		c.patient = c.w.NodesWithout(c.patient)[0]
		c.outlastShortage("a full disk", c.fillDisk)
	})
	run("two disks are full", func(*chart) {}, func(c *clinic) {
		c.newKeys = true
		others := c.w.NodesWithout(c.patient)
		c.fillDisk(others[0])
		c.fillDisk(others[1])
		c.serve(12)
		c.require("a minority with room refuses growth", len(c.refusals) > 11*c.rate, "%d refusals", len(c.refusals))
		c.cure()
		c.w.RunFor(10 * time.Second)
		c.refusals = nil
		c.serve(1)
		c.require("growth goes on after the shortage", len(c.refusals) == 0, "%v", c.refusals)
	})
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

func (c *clinic) ailments() []ailment {
	severity := 1 + c.rand.Float64()
	scaled := func(d time.Duration) time.Duration { return time.Duration(severity * float64(d)) }
	return []ailment{
		slowDisk(scaled(45 * time.Millisecond)),
		c.lossyLinks(0.05 * severity),
		c.starvedProcessor(scaled(90*time.Millisecond), scaled(100*time.Millisecond)),
		c.slowLinks(scaled(c.distance + 20*time.Millisecond)),
		c.stallingDisk(scaled(300*time.Millisecond), scaled(time.Second)),
	}
}

// leaveRoomFor lowers the load for a starved node, which takes most of its processor with it. Beyond the capacity
// that is left, callers would fail wherever the leaders are.
func (c *clinic) leaveRoomFor(a ailment, leadersPerNode int) {
	if a.finding == processorFinding {
		c.cost /= time.Duration(min(leadersPerNode, c.leaders()))
	}
}

// treat infects a node. It returns the callers' mean time before the node can have a verdict, and 30 seconds later.
func (c *clinic) treat(n *testkit.Node, a ailment) (sick, after time.Duration) {
	before := c.ledBy(n)
	a.infect(n)
	c.serve(1)
	sick = c.serve(5)
	c.serve(23)
	led := c.ledBy(n)
	after = c.serve(10)
	c.story += fmt.Sprintf(", %s on node %d: %v, then %v, leading %d of %d", a.name, n.ID(), sick, after, len(led), len(before))
	// Five seconds of calls give the mean only to about a tenth.
	c.require("a move never makes the callers wait longer", len(led) >= len(before) || after <= sick+sick/10+time.Millisecond, "it leads %v", led)
	return sick, after
}

func (c *clinic) oneIsSick(a ailment) {
	c.leaveRoomFor(a, 2)
	c.serve(1) // opens the connections
	usual := c.serve(3)
	c.story += fmt.Sprint(": ", usual)
	_, after := c.treat(c.patient, a)
	led, found := c.ledBy(c.patient), c.findings(client.CauseNodeSlow)
	// No pause cuts a turn short, so a node with long turns still gets most of its processor.
	keepsProcessor := a.finding == processorFinding && c.cost > c.capacity()/time.Duration(3*c.leaders())
	if c.callers == elsewhere && c.othersHaveRoom() && !keepsProcessor {
		c.require("callers get their latency back", after < 2*usual, "it leads %v; %+v", led, found)
	}
	named := len(found) == 1 && slices.Equal(found[0].Nodes, []uint64{c.patient.NodeID()}) && strings.Contains(found[0].Message, a.finding)
	// Long turns delay a node's measurements as much as a mild ailment does.
	c.require("the status names the node and the cause", named || c.cost > 0 && len(found) == 0 && len(led) > 0, "%+v", found)
	if hidden := c.distance == regionsApart && a.finding == diskFinding; c.callers == elsewhere && c.cost == 0 && !hidden {
		c.require("it leads nothing", len(led) == 0, "%v", led)
	}

	for range 10 { // longer than the probation and the balancer's delay
		c.serve(2)
		now := c.ledBy(c.patient)
		c.require("nothing comes back", len(led) > 0 || len(now) == 0, "%v", now)
	}
	c.require("the verdict lasts", !named || len(c.findings(client.CauseNodeSlow)) == 1 && c.verdicts == 1, "%d verdicts", c.verdicts)
	c.expectRecovery()
}

func (c *clinic) expectRecovery() {
	c.cure()
	c.serve(10)
	c.w.RunFor(80 * time.Second)
	led, found := c.ledBy(c.patient), c.findings(client.CauseNodeSlow, client.CauseSnapshotFailing, client.CauseUnderReplicated)
	c.require("it leads again", slices.Contains(led, "ward") && slices.Contains(led, "charts") == c.topic && len(found) == 0, "%v; %+v", led, found)
}

// twoAreSick infects the patient, and 40 seconds later the node that it returns.
func (c *clinic) twoAreSick(first, second ailment) (other *testkit.Node) {
	c.leaveRoomFor(first, 3)
	c.leaveRoomFor(second, 3)
	c.serve(3)
	c.treat(c.patient, first)
	c.serve(1)
	for _, n := range c.w.NodesWithout(c.patient) {
		if other == nil || slices.Contains(c.ledBy(n), "ward") {
			other = n
		}
	}
	c.treat(other, second)
	return other
}

func (c *clinic) oneIsShort(name string, infect func(*testkit.Node)) {
	c.cost /= time.Duration(min(2, c.leaders())) // as for a node that has died
	c.outlastShortage(name, infect)
	c.expectRecovery()
}

// outlastShortage adds keys for 30 seconds.
func (c *clinic) outlastShortage(name string, infect func(*testkit.Node)) {
	c.story, c.newKeys = ", "+name, true
	c.serve(2)
	infect(c.patient)
	c.serve(30)
	c.require("a majority with room refuses nothing", len(c.refusals) == 0, "%d refusals, such as %v", len(c.refusals), c.refusals[:min(len(c.refusals), 1)])
	c.require("a node without room hands over", !slices.Contains(c.ledBy(c.patient), "ward"), "%v", c.ledBy(c.patient))
	found := c.findings(client.CauseSnapshotFailing)
	c.require("the status says that a copy is falling behind",
		len(found) == 1 && slices.Equal(found[0].Nodes, []uint64{c.patient.NodeID()}) && strings.Contains(found[0].Message, "falling behind"), "%+v", found)
	c.newKeys = false
}

func (c *clinic) allAreSick(a ailment) {
	c.story += ", on all nodes: " + a.name
	if a.finding == processorFinding {
		c.cost /= 10
	}
	c.serve(3)
	for _, n := range c.w.Nodes() {
		c.w.After(time.Duration(c.rand.Int64N(int64(time.Second))), func() { a.infect(n) })
	}
	c.serve(40)
	c.require("equals stay", c.verdicts == 0, "%+v", c.findings(client.CauseNodeSlow))
}

// noneIsSick serves the chart's load, and then as much as 32 callers can get.
func (c *clinic) noneIsSick() {
	c.w.RunFor(30 * time.Second) // for the balance
	before := c.elections()
	c.serve(30)
	c.require("a healthy cluster moves nothing", c.elections() == before && c.verdicts == 0, "%+v", c.findings(client.CauseNodeSlow))
	c.cost = time.Duration(10+c.rand.IntN(90)) * time.Millisecond
	c.story += ", full load"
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
	c.require("load is no sickness", c.verdicts == 0, "%+v", c.findings(client.CauseNodeSlow))
	c.cure()
	c.w.RunFor(5 * time.Second)
}
