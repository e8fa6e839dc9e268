package testkit

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
)

// Plan defines which faults happen and how often: the mean time between two of a kind, 0 for never. Their places, times and lengths are drawn
// from the seed, all before the first turn, so that a plan can be saved and reduced.
type Plan struct {
	Crash, Pause, Partition, Cut, Flap, Skew, Stall, SyncFail, Wipe time.Duration
	// Datagrams and Streams fail in one direction between two nodes, each without the other.
	Datagrams, Streams time.Duration
	// Actions of operators: a node leaves the cluster and comes back, a new node joins, leadership is transferred, a snapshot is taken, a
	// voter of the metadata group is demoted.
	Leave, Join, Transfer, Snapshot, Demote time.Duration
	// Move gives a partition of a kind to other nodes, all at once. Drain lets an operator drain a node of its replicas for a while.
	Move, Drain time.Duration
	// Factor changes the replication factor of a kind.
	Factor time.Duration
	// Split lets an operator split a partition of a durable kind. Some of its steps meet a fault.
	Split time.Duration
	// Link breaks the link between two nodes for long, in one direction or both. At the end of a workload
	// the last one breaks again, as the only fault, and the cluster must serve.
	Link time.Duration
	// Lose takes up to two disks, although partitions lose their quorum by that, and an operator
	// repairs them. One replica with all acknowledged writes survives.
	Lose time.Duration
	// Jump sets the wall clock of one node wrong for a while, by up to a day in either direction.
	Jump time.Duration
	// Hang stalls the disk of a node, or those of all others, for longer than any internal timeout.
	Hang time.Duration
	// WriteErr lets writes of one disk fail for a while: any, or only those of snapshots and checkpoints.
	WriteErr time.Duration
	// Damage damages records on one disk at a time. What is not rebuilt after some seconds is mended.
	Damage time.Duration
	// Aimed waits for a moment, such as that a read is being confirmed or that several entries are in
	// flight. Then it crashes, pauses or isolates the leader, cuts off its answers, or stalls the
	// disks of its followers.
	Aimed time.Duration
	// OnEvent is the probability, each time that a node is about to handle a vote or an append, that the sender or the node itself crashes at
	// that moment. While a snapshot is sent it is higher, and half of the faults cut the link instead.
	OnEvent float64
	// Boundary is the probability of each fault at the app's boundary, where the kit does often what the guarantees
	// allow: a request is handled but reported as unknown, a handler runs twice, an activity's result is lost or
	// comes after its timeout, two attempts overlap, one does its work after its activity has ended, or all attempts
	// fail although they have done their work. Callers pause, messages between keys are delayed and attempts start late
	// five times as often. 0 switches all of this off.
	Boundary float64
	// Down is how long a crashed node stays down.
	Down Dist
	// Fixed, if not nil, are the faults themselves.
	Fixed []Fault
	// Outage pauses a node, cuts it off or crashes it, for longer than an election takes. One node is out at a time, and Outage is
	// the mean time from its return to the next. A last outage goes on after Scenario.For, until Partitioning.FailoverGrace
	// has passed or, in one seed of eight, Partitioning.ReplacementDelay. The faults end only with that outage.
	Outage time.Duration
}

// Mixed is a plan with the common faults that a cluster and its app must survive. No fault takes the disks of a majority. They last
// only a few seconds, so prefer [Thorough].
var Mixed = Plan{
	Crash: 6 * time.Second, Pause: 8 * time.Second, Partition: 9 * time.Second, Cut: 7 * time.Second, Flap: 15 * time.Second,
	Skew: 20 * time.Second, Stall: 12 * time.Second, SyncFail: 25 * time.Second, OnEvent: 0.0005, Boundary: 0.05,
	Down: Dist{Min: 50 * time.Millisecond, Tail: 2 * time.Second, Max: 8 * time.Second},
}

// Fault is one planned fault.
type Fault struct {
	At   time.Duration `json:"at"`
	Kind string        `json:"kind"`
	// Node is where it happens; 0 is the node that leads the metadata at that time.
	Node   int           `json:"node"`
	Other  int           `json:"other,omitempty"`
	During time.Duration `json:"during,omitempty"`
	Arg    int           `json:"arg,omitempty"`
	// Event is the step before which an event-triggered fault happened; 0 for one that a time triggers. It is made again before that
	// step, or once At has passed.
	Event uint64 `json:"event,omitempty"`
	// Site names the request, turn or attempt that a fault at the app's boundary hits. Such a fault happens there,
	// whatever the time and the node.
	Site string `json:"site,omitempty"`
}

func (f Fault) String() string {
	if f.Site != "" {
		return f.Kind + " at " + f.Site
	}
	return fmt.Sprintf("%s node %d other %d for %v arg %d", f.Kind, f.Node, f.Other, f.During, f.Arg)
}

// draw returns the faults of a seed.
func (p Plan) draw(w *World) []Fault {
	if p.Fixed != nil {
		return p.Fixed
	}
	var out []Fault
	r := w.SeededRand("chaos")
	add := func(kind string, every time.Duration, make func(f *Fault)) {
		if every <= 0 {
			return
		}
		for at := time.Duration(r.ExpFloat64() * float64(every)); at < w.scenario.For; at += time.Duration(r.ExpFloat64() * float64(every)) {
			f := Fault{At: at, Kind: kind, Node: r.IntN(w.scenario.Nodes + 1)}
			make(&f)
			out = append(out, f)
		}
	}
	down := p.Down
	if down == (Dist{}) {
		down = Mixed.Down
	}
	other := func(f *Fault) { f.Other = 1 + (f.Node+r.IntN(max(w.scenario.Nodes-1, 1)))%w.scenario.Nodes }
	length := func(f *Fault, least, tail time.Duration) {
		f.During = least + time.Duration(r.ExpFloat64()*float64(tail))
	}
	add("crash", p.Crash, func(f *Fault) { f.During, f.Arg = down.Draw(r), r.IntN(3) })
	add("pause", p.Pause, func(f *Fault) { length(f, 50*time.Millisecond, time.Second) })
	add("partition", p.Partition, func(f *Fault) { length(f, 200*time.Millisecond, 4*time.Second); f.Arg = r.IntN(1 << 16) })
	add("cut", p.Cut, func(f *Fault) { other(f); length(f, 100*time.Millisecond, 3*time.Second) })
	add("flap", p.Flap, func(f *Fault) { other(f); length(f, time.Second, 3*time.Second) })
	add("skew", p.Skew, func(f *Fault) { f.Arg = r.IntN(20001) - 10000 })
	add("stall", p.Stall, func(f *Fault) { length(f, 20*time.Millisecond, 500*time.Millisecond) })
	add("syncfail", p.SyncFail, func(f *Fault) { f.During = down.Draw(r) })
	add("wipe", p.Wipe, func(f *Fault) { f.During = down.Draw(r) })
	add("leave", p.Leave, func(f *Fault) {
		if f.During = down.Draw(r); r.IntN(2) == 0 { // another node doesn't notice it, and is back before the first one
			f.Other, f.During = 1+r.IntN(w.scenario.Nodes), f.During+4*time.Second
		}
	})
	add("join", p.Join, func(*Fault) {})
	add("datagrams", p.Datagrams, func(f *Fault) { other(f); length(f, time.Second, 8*time.Second) })
	add("streams", p.Streams, func(f *Fault) { other(f); length(f, 100*time.Millisecond, 5*time.Second) })
	add("transfer", p.Transfer, other)
	add("snapshot", p.Snapshot, func(*Fault) {})
	add("demote", p.Demote, func(f *Fault) { other(f); f.Arg = r.IntN(2) })
	add("move", p.Move, func(f *Fault) { f.Arg = r.IntN(1 << 16) })
	add("drain", p.Drain, func(f *Fault) { length(f, 2*time.Second, 8*time.Second) })
	add("factor", p.Factor, func(f *Fault) { f.Arg = r.IntN(1 << 16) })
	add("lose", p.Lose, func(f *Fault) { other(f); f.During = down.Draw(r) })
	add("jump", p.Jump, func(f *Fault) {
		length(f, 100*time.Millisecond, 3*time.Second)
		f.Arg = oneOf(r, -1, 1, 1) * oneOf(r, 2, 60, 2*3600, 24*3600) // seconds
	})
	add("hang", p.Hang, func(f *Fault) { length(f, 11*time.Second, 3*time.Second); f.Arg = r.IntN(2) })
	add("split", p.Split, func(f *Fault) { f.Arg = r.IntN(1 << 16) })
	add("link", p.Link, func(f *Fault) { other(f); length(f, 15*time.Second, 15*time.Second); f.Arg = r.IntN(1 << 16) })
	add("writeerr", p.WriteErr, func(f *Fault) { length(f, 100*time.Millisecond, time.Second); f.Arg = r.IntN(2) })
	add("damage", p.Damage, func(f *Fault) { length(f, 100*time.Millisecond, time.Second); f.Arg = r.IntN(1 << 16) })
	return append(out, p.drawOutages(w)...)
}

// chaos injects the faults of one run.
type chaos struct {
	changes    []askedChange
	world      *World
	injected   []Fault // in the order in which they were made
	byStep     []Fault // that a protocol event triggered in an earlier run, and that are still to be made
	faultsOver bool
	hasLost    bool // a repair was needed
	repairing  bool // partitions may have lost their quorum
	healedAt   time.Duration
	drainRand  *rand.Rand
	clocks     []*wrongClock
	absent     *Node            // nil unless a node is in an outage
	damaged    *damagedDisk     // nil for none
	atBoundary *boundary.Faults // nil for none
}

// inject starts one fault. It skips a fault that would leave fewer running nodes than a majority.
func (c *chaos) inject(f Fault) {
	w := c.world
	if max(f.Node, f.Other) > len(w.nodes) {
		return // the plan was cut down, and the node has not joined
	}
	n := w.Node(f.Node)
	w.story.addFault(f)
	switch f.Kind {
	case "crash":
		if c.canSpare(n) {
			n.Crash(CrashKind(f.Arg))
			c.reviveAfter(n, f.During)
		}
	case "pause":
		n.Pause(f.During)
		w.reader.afterPause(w, n, f.During)
	case "partition":
		c.partition(f)
	case "cut":
		if f.Other != f.Node {
			w.net.CutFor(f.Node, f.Other, f.During)
		}
	case "link":
		c.breakLink(f)
	case "flap":
		if f.Other != f.Node {
			w.net.Flap(f.Node, f.Other, 400*time.Millisecond, f.During)
		}
	case "datagrams":
		w.net.DropDatagrams(f.Node, f.Other, f.During)
	case "streams":
		w.net.StallStreams(f.Node, f.Other, f.During)
	case "skew":
		n.Skew(f.Arg)
	case "stall":
		c.stall(n, f.During)
	case "mute":
		c.mute(f)
	case "hang":
		c.hang(f)
	case "jump":
		c.jump(n, time.Duration(f.Arg)*time.Second, f.During)
	case "syncfail":
		if c.canSpare(n) && n.Up() {
			n.disk.FailSync()
			c.reviveAfter(n, f.During+500*time.Millisecond)
		}
	case "writeerr":
		c.failWrites(n, f)
	case "damage":
		c.damage(n, f)
	case "wipe":
		c.wipe(n, f.During)
	case outageKind:
		c.beginOutage(n, f)
	default:
		c.runOperatorAction(f)
	}
}

// maxJoins bounds how many nodes a plan adds to a world.
const maxJoins = 3

// runOperatorAction does what an operator may do at any time.
func (c *chaos) runOperatorAction(f Fault) {
	w := c.world
	n := w.Node(f.Node)
	switch f.Kind {
	case "leave":
		if c.canSpare(n) {
			if f.Other != 0 && f.Other != f.Node {
				c.cutOff(f.Other, 3*time.Second)
			}
			n.leave(20*time.Second+n.extraDrain, func() { c.reviveAfter(n, f.During) })
		}
	case "join":
		if len(w.nodes) < w.scenario.Nodes+maxJoins {
			n := w.AddNode()
			n.planned = true
			n.Restart()
		}
	case "transfer":
		c.request(n, f, &consensus.TransferLeadership{ToReplica: w.Node(f.Other).Replica()})
	case "snapshot":
		w.Record(Event{Kind: f.Kind, Node: n.ID()})
		if n.Up() {
			n.takeSnapshots(load.ClientTimeout, func(string) {}, func(string, error) {})
		}
	case "demote":
		c.demote(f)
	case "move":
		c.move(f)
	case "factor":
		c.changeFactor(f)
	case "split":
		c.split(f)
	case "lose":
		c.lose(f)
	case "drain":
		c.drain(n, true)
		w.After(f.During, func() { c.drain(n, false) })
	}
}

// cutOff cuts all links of a node for a while.
func (c *chaos) cutOff(node int, d time.Duration) {
	for _, n := range c.world.nodes {
		if n.ID() != node {
			c.world.net.CutFor(node, n.ID(), d)
			c.world.net.CutFor(n.ID(), node, d)
		}
	}
}

// drain starts or ends the draining of a node's replicas. It repeats the command until the metadata contains it.
func (c *chaos) drain(n *Node, on bool) {
	n.drains = on
	n.drained = n.drained || on
	if !n.drainAsked {
		n.drainAsked = true
		c.askToDrain(n)
	}
}

func (c *chaos) askToDrain(n *Node) {
	w := c.world
	registered := w.observed.table().State().Node(n.NodeID())
	if registered == nil || registered.GetDrain() == n.drains {
		if n.drainAsked = n.drained; n.drainAsked { // an earlier command may still be applied
			w.After(500*time.Millisecond, func() { c.askToDrain(n) })
		}
		return
	}
	command := &metadata.UpdateNode{NodeId: n.NodeID(), Generation: registered.GetGeneration(), Drain: &n.drains}
	c.request(w.anyNode(c.drainRand), Fault{Kind: "drain", Other: n.ID()}, consensus.NewPropose(command))
	w.After(500*time.Millisecond, func() { c.askToDrain(n) })
}

// move tells the metadata to move a partition of a kind to other nodes. Arg selects the partition and the nodes.
func (c *chaos) move(f Fault) {
	w := c.world
	table := w.observed.table().State()
	partitions := slices.Collect(table.KindPartitions())
	nodes := slices.DeleteFunc(slices.Collect(table.Nodes()), func(n *metadata.Node) bool { return n.GetReplica() == 0 })
	if len(partitions) == 0 || len(nodes) == 0 {
		return
	}
	r := rand.New(rand.NewPCG(uint64(f.Arg), 0)) //nolint:gosec // repeatable
	p := partitions[r.IntN(len(partitions))]
	r.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	kind := table.Kind(p.GetKind())
	command := &metadata.MoveKindPartition{Kind: kind.GetName(), Id: kind.GetId(), Partition: p.GetPartition(), Version: p.GetVersion(), Reason: "a fault of the test"}
	for _, n := range nodes[:min(len(nodes), int(kind.GetReplicationFactor()))] {
		command.Replicas = append(command.Replicas, &metadata.KindReplica{NodeId: n.GetNodeId(), Replica: n.GetReplica()})
	}
	slices.SortFunc(command.Replicas, func(a, b *metadata.KindReplica) int { return cmp.Compare(a.GetNodeId(), b.GetNodeId()) })
	c.request(w.Node(f.Node), f, consensus.NewPropose(command))
}

func (c *chaos) request(n *Node, f Fault, message any) {
	c.world.Record(Event{Kind: f.Kind, Node: n.ID(), Detail: fmt.Sprint(f.Other)})
	n.Request(actors.RaftName(c.world.mainGroup()), message, load.ClientTimeout, func(any, error) {})
}

// wipe gives a node an empty disk, if in each group a majority of the voters has everything that is committed without that node.
func (c *chaos) wipe(n *Node, down time.Duration) {
	w := c.world
	leader, _ := w.Leader()
	if leader == nil || c.faultsOver || !c.canSpare(n) {
		return
	}
	leader.Request(meta, &consensus.GetStatus{}, time.Second, func(answer any, err error) {
		status, err := consensus.Reply[*consensus.Status](answer, err)
		if err != nil || status.GetRole() != consensus.RoleLeader || c.faultsOver || !c.canSpare(n) {
			return
		}
		switch {
		case !c.metadataCanSpare(status, n):
		case !c.repairing && c.kindsCanSpare(n):
			n.Wipe()
			c.reviveAfter(n, down)
		default: // some partition is being moved
			w.After(100*time.Millisecond, func() { c.wipe(n, down) })
		}
	})
}

// kindsCanSpare reports whether the partitions of all kinds keep their state without a node's disk.
func (c *chaos) kindsCanSpare(n *Node) bool {
	w := c.world
	table := w.observed.table().State()
	for p := range table.KindPartitions() {
		group := table.Kind(p.GetKind()).Group(p).Name()
		// The first replicas can't be replaced before they have created their group.
		creates := p.GetSettledVersion() == 0 && slices.ContainsFunc(p.GetReplicas(), func(r *metadata.KindReplica) bool { return w.NodeOf(r.GetReplica()) == n })
		if !creates && !slices.Contains(n.disk.Groups(), group) {
			continue
		}
		complete := 0
		for _, r := range p.GetReplicas() {
			if holder := w.NodeOf(r.GetReplica()); holder != nil && holder != n && w.observed.group(group).Complete(holder.disk) {
				complete++
			}
		}
		if p.GetSettledVersion() != p.GetVersion() || complete <= len(p.GetReplicas())/2 {
			return false
		}
	}
	return true
}

// canSpare reports whether a majority of the scenario's nodes is up without this one. A node in an outage can't be
// spared, because a crash would end the outage.
func (c *chaos) canSpare(n *Node) bool {
	w := c.world
	up := 0
	for _, other := range w.nodes[:w.scenario.Nodes] {
		if other != n && other.Up() && !other.disk.Failing() {
			up++
		}
	}
	return n != c.absent && up > w.scenario.Nodes/2
}

func (c *chaos) reviveAfter(n *Node, d time.Duration) {
	c.world.After(d, func() {
		if !n.Up() || n.leaving || n.disk.Failing() {
			n.Restart()
		}
	})
}

// partition splits the nodes by the bits of Arg.
func (c *chaos) partition(f Fault) {
	w := c.world
	var left, right []int
	for _, n := range w.nodes {
		if f.Arg>>(n.ID()-1)&1 == 0 {
			left = append(left, n.ID())
		} else {
			right = append(right, n.ID())
		}
	}
	w.Record(Event{Kind: "partition", Node: f.Node, Detail: fmt.Sprint(left, right)})
	for _, a := range left {
		for _, b := range right {
			w.net.CutFor(a, b, f.During)
			w.net.CutFor(b, a, f.During)
		}
	}
}

// Heal ends all faults: links and disks work, pauses end, and every node is up; if core is given, only those nodes are started.
func (w *World) Heal(core ...int) {
	w.Record(Event{Kind: "heal"})
	w.chaos.faultsOver, w.chaos.healedAt = true, w.Now()
	w.chaos.healBoundary()
	w.chaos.correctClocks()
	w.chaos.mend(w.chaos.damaged)
	w.raiseLimits()
	w.net.ClearFaults()
	w.net.SetModel(NetModel{Latency: w.net.Model().Latency})
	for _, n := range w.nodes {
		n.disk.SetModel(DiskModel{SyncLatency: n.disk.Model().SyncLatency, File: n.disk.Model().File})
		n.disk.Stall(false)
		n.appDisk.SetModel(AppDiskModel{})
		n.host.Resume()
		w.chaos.drain(n, false)
		stays := n.planned || n.ID() <= w.scenario.Nodes // the test starts and stops the others
		if (!n.Up() || n.leaving || n.disk.Failing()) && stays && (len(core) == 0 || slices.Contains(core, n.ID())) {
			n.Restart()
		}
	}
}

// schedule schedules one fault, by time or by step.
func (c *chaos) schedule(f Fault) {
	if f.isAtBoundary() || f.Kind == rollout {
		return // it has no time of its own
	}
	if f.Event > 0 {
		c.byStep = append(c.byStep, f)
		return
	}
	c.world.After(f.At, func() {
		if c.faultsOver {
			return
		}
		if f.Node == 0 {
			f = c.atLeader(f)
		}
		c.injected = append(c.injected, f)
		c.inject(f)
	})
}

// atLeader makes a fault happen where the leader is. A partition then cuts the leader off from all others, and only its clients still reach it.
func (c *chaos) atLeader(f Fault) Fault {
	f.Node = 1
	if leader, _ := c.world.Leader(); leader != nil {
		f.Node = leader.ID()
	}
	if f.Kind == "partition" {
		f.Arg = 1 << (f.Node - 1)
	}
	return f
}

// injectPlanned makes the faults that an event triggered in an earlier run, at the point of the same turn. A world with fewer faults
// develops differently, and that turn may come much later or never: then the fault is made when its time has passed.
func (c *chaos) injectPlanned() {
	w := c.world
	due := func(f Fault) bool { return f.Event <= w.Steps() || f.At < w.Now() }
	if !slices.ContainsFunc(c.byStep, due) {
		return
	}
	planned := c.byStep
	c.byStep = nil
	for _, f := range planned {
		switch {
		case !due(f):
			c.byStep = append(c.byStep, f)
		case !c.faultsOver:
			c.injected = append(c.injected, f)
			c.inject(f)
		}
	}
}
