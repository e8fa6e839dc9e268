package testkit

import (
	"fmt"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/testkit/disk"
	"github.com/hupe1980/rivven-cluster/testkit/network"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// snapshotThreshold is low enough for a short scenario to take snapshots.
const snapshotThreshold = 100

// Node is one node of a world: the real wiring of package node over a simulated host, network and disk.
type Node struct {
	world        *World
	host         *world.Host
	endpoint     *network.Endpoint
	disk         *Disk
	appDisk      *AppDisk
	notes        *crashNotes // a pointer, because programs may compare nodes
	nodeID       int         // that its certificates name; another node's for a clone
	certificate  int         // counts its certificates
	running      *node.Node
	meters       *meters         // of its present process; nil unless the scenario ends at rest
	raft         *raftProcess    // takes the place of running in a MachineScenario
	knownMembers *memoryFile     // of raft
	files        snapshots.Files // as they were last opened
	snapshots    int             // files that were written
	leaving      bool
	extraDrain   time.Duration // what its kinds add to the timeout of a drain
	downSince    time.Duration
	stalledTo    time.Duration
	budgeted     bool                // it may compact as on a full disk
	threshold    uint64              // of snapshots
	partitioning config.Partitioning // with its defaults

	// snapshotFailed is the metadata's index when a fault of the disk last prevented a snapshot.
	snapshotFailed uint64

	drains     bool // the cluster should drain it
	drained    bool // a fault has drained it at some time
	drainAsked bool // until the metadata says so
	planned    bool // it joined as a plan's fault, and is started again like the scenario's own
}

func (w *World) add(nodeID int) *Node {
	name := "n" + strconv.Itoa(len(w.nodes)+1)
	main, gossip := name+":9093", name+":7946"
	n := &Node{world: w, notes: &crashNotes{}, knownMembers: &memoryFile{}, nodeID: nodeID, host: w.NewHost(main, gossip)}
	n.endpoint = w.net.Add(n.host, uint64(nodeID), main, gossip)
	n.disk = disk.New(n.host, uint64(nodeID), w.scenario.Disk, w.observed.disk(n))
	n.appDisk = disk.NewApp(n.host)
	w.nodes, w.load.Nodes = append(w.nodes, n), append(w.load.Nodes, loadNode{n})
	return n
}

// ID is the node's place in the world, from 1, and its node id unless it is a clone.
func (n *Node) ID() int { return n.host.ID() }

// Up reports whether the node runs.
func (n *Node) Up() bool { return n.host.Up() }

// Paused reports whether the node's process is paused.
func (n *Node) Paused() bool { return n.host.Paused() }

// Disk is the node's disk.
func (n *Node) Disk() *Disk { return n.disk }

// AppDisk is a second disk, for the files that the app writes itself: see [disk.App]. Crashes affect both disks.
// [Node.Wipe] leaves this one alone, and [World.Heal] resets its model.
func (n *Node) AppDisk() *AppDisk { return n.appDisk }

// System is the node's actor system in its present life.
func (n *Node) System() *actor.ActorSystem { return n.host.System() }

// Address is the node's main address, the one that PIDs of its actors carry.
func (n *Node) Address() string       { return "n" + strconv.Itoa(n.ID()) + ":9093" }
func (n *Node) gossipAddress() string { return "n" + strconv.Itoa(n.ID()) + ":7946" }

// PID names an actor of the node.
func (n *Node) PID(name string) *actor.PID { return actor.NewPID(n.Address(), name) }

// Replica is the Raft id of the node's present disk.
func (n *Node) Replica() uint64 { return actors.ReplicaID(n.disk.Identity().DirectoryID) }

// NodeID is the id that the node's certificate names: its own, or for a clone that of the one it was cloned from.
func (n *Node) NodeID() uint64 { return uint64(n.nodeID) }

// Peer describes the node as a replica of a group.
func (n *Node) Peer() *consensus.Peer {
	return &consensus.Peer{NodeId: n.NodeID(), Replica: n.Replica(), Address: n.Address()}
}

func (w *World) nodeAt(address string) *Node {
	if h := w.HostAt(address); h != nil {
		return w.nodes[h.ID()-1]
	}
	return nil
}

func (n *Node) start() {
	w := n.world
	system := n.host.Boot(actors.WithLogger(w.log.logger(n)))
	system.Extensions.Register(w.load.Limits)
	system.Extensions.Register(w.newTest(n, system))
	if w.machine != nil {
		w.machine.startNode(n, system)
		return
	}
	life := n.host.Life()
	cfg := node.Config{
		ID: n.NodeID(), NodeName: "n" + strconv.Itoa(n.ID()), Bind: n.Address(), Advertise: n.Address(), DataDir: "disk",
		Peers: w.addresses(), Admin: config.Admin{Bind: config.AdminOff},
	}
	cfg.Raft.SnapshotThreshold, cfg.Raft.Profile = snapshotThreshold, "fast" // no node is busy in virtual time
	if w.scenario.Configure != nil {
		w.scenario.Configure(n.ID(), &cfg)
	}
	n.threshold = cfg.Raft.SnapshotThreshold
	complete := cfg.Clone()
	complete.EnsureDefaults()
	n.partitioning = complete.Partitioning
	n.budgeted = cfg.Budget != config.Budget{}
	kinds := n.withConfiguredLogs(cfg, w.kindsOf(n))
	n.extraDrain = extraDrainOf(kinds)
	w.observed.ofApps.noteKinds(kinds)
	options := []node.Option{
		node.WithStorage(func(_ node.Config, env actors.Env) (node.Storage, error) {
			store, files, err := n.openDisk(env)
			return node.Storage{Store: store, Files: files, Generations: n.smallFiles()}, err
		}),
		node.WithTransport(n.endpoint.Transport()),
		node.WithCertificates(n.certificates(cfg.Name)),
		node.WithInstruments(n.newInstruments()),
		node.WithLimits(w.scenario.Limits),
		node.WithKinds(kinds...),
	}
	if w.scenario.ActorsOnly {
		options = append(options, node.WithActorsOnly())
	}
	if w.scenario.OnStart != nil {
		options = append(options, node.WithStarted(func(running *node.Node) {
			n.running = running
			w.callApp(w.scenario.OnStart, n)
		}))
	}
	if w.moreOptions != nil {
		options = append(options, w.moreOptions(n, system.ActorSystem, &cfg)...)
	}
	props, err := node.Props(cfg, options...)
	if err == nil {
		_, err = system.Root.SpawnNamed(props, actors.NameNode)
	}
	if err != nil {
		w.failWorld("node %d does not start: %v", n.ID(), err)
		return
	}
	n.endpoint.ResetConns()
	n.running, n.leaving = nil, false
	n.Request(actors.NameNode, &node.Get{}, time.Hour, func(answer any, _ error) {
		if n.host.Life() != life { // the request of a process that has crashed while it started ends an hour later
			return
		}
		n.running, _ = answer.(*node.Node)
		n.awaitReady(life)
	})
	if w.scenario.Serve != nil {
		n.Go("serve", w.scenario.Serve)
	}
}

func (n *Node) openDisk(env actors.Env) (logstore.Store, snapshots.Files, error) {
	store, files, err := n.disk.Open(max(n.disk.Generation()+1, uint64(env.Now().UnixMilli())))
	if err != nil {
		n.world.chaos.refusedDisk(n)
	}
	n.files = files
	return store, files, err
}

// awaitReady calls the scenario's OnReady, and the workload's, once the node belongs to a cluster.
func (n *Node) awaitReady(life int) {
	const every = 10 * time.Millisecond
	w := n.world
	switch {
	case w.scenario.OnReady == nil && len(w.onReady) == 0 && w.Now() > 0, n.running == nil, n.host.Life() != life, !n.Up():
	case n.running.ClusterID() == "" || n.Paused():
		w.After(every, func() { n.awaitReady(life) })
	default:
		w.callApp(w.scenario.OnReady, n)
		for _, f := range w.onReady {
			f(n)
		}
	}
}

// Running returns the [node.Node] of the present process, with what an app's own actors need: the log store, the id, the cluster's first
// voters. It is nil until the node has opened its disk, and if that failed.
func (n *Node) Running() *node.Node { return n.running }

// stopped reports whether the node ended by itself, though its process still runs: after a failed sync, for example.
func (n *Node) stopped() bool {
	var done <-chan struct{}
	switch {
	case n.raft != nil:
		done = n.raft.Done()
	case n.running != nil:
		done = n.running.Done()
	}
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// halted is called when a replica of the node halts. It fails the seed unless the disk is damaged or the node is leaving.
func (n *Node) halted(reason string) {
	if d := n.world.chaos.damageOf(n); d != nil {
		d.halted = true
	} else if !n.disk.Failing() && !n.disk.Damaged() && !n.leaving {
		n.world.Fail("raft: no replica halts", "a replica of node %d halted: %s", n.ID(), reason)
	}
}

// Crash kills the node's process. The other nodes are not told. With KeepPageCache the machine still runs, so it refuses their next packets.
func (n *Node) Crash(kind CrashKind) {
	if !n.Up() {
		return
	}
	n.world.Record(Event{Kind: "crash", Node: n.ID(), Detail: kind.String()})
	n.host.Kill()
	n.downSince = n.world.Now()
	n.endpoint.Crash(kind == KeepPageCache)
	n.disk.Crash(kind)
	n.appDisk.Crash(kind)
	if kind != KeepPageCache {
		n.notes.boots++
	}
}

// Leave drains the node: it transfers its leaderships and leaves the cluster. After limit it is killed if it still runs.
func (n *Node) Leave(limit time.Duration) { n.leave(limit, func() {}) }

// leave calls then when the node is down.
func (n *Node) leave(limit time.Duration, then func()) {
	if !n.Up() || n.running == nil && n.raft == nil || n.leaving {
		return
	}
	n.leaving = true
	n.world.Record(Event{Kind: "leave", Node: n.ID()})
	if n.raft != nil {
		n.raft.leave(limit)
	} else {
		n.System().Root.Send(n.System().NewLocalPID(actors.NameNode), &node.Drain{Timeout: limit})
	}
	life, until := n.host.Life(), n.world.Now()+limit
	var check func()
	check = func() {
		if n.host.Life() != life {
			return
		}
		late := n.world.Now() >= until
		if !late && !n.stopped() {
			n.world.After(20*time.Millisecond, check)
			return
		}
		if late {
			n.world.Count("leave took too long")
		}
		n.Crash(KeepPageCache)
		then()
	}
	check()
}

// Restart starts a new process on the same disk.
func (n *Node) Restart() {
	if n.Up() {
		n.Crash(KeepPageCache)
	}
	n.world.Record(Event{Kind: "restart", Node: n.ID()})
	n.start()
}

// ResetConns resets the connections of a crashed process, as the operating system of a machine that still runs does. Without it the peers
// notice the end by the idle timeout, or when the node is back.
func (n *Node) ResetConns() {
	if n.Up() {
		return
	}
	n.world.Record(Event{Kind: "reset", Node: n.ID()})
	n.endpoint.ResetConns()
}

// Wipe crashes the node and gives it an empty disk.
func (n *Node) Wipe() {
	n.Crash(LoseUnsynced)
	n.world.Record(Event{Kind: "wipe", Node: n.ID()})
	n.disk.Format()
	n.notes.contents = nil
	n.knownMembers.content = nil
}

// WipeAppDisk crashes the node and empties its [Node.AppDisk]. The node keeps its own disk.
func (n *Node) WipeAppDisk() {
	n.Crash(LoseUnsynced)
	n.world.Record(Event{Kind: "wipe app disk", Node: n.ID()})
	n.appDisk.Format()
}

// Clone adds a node with the certificate and the node id of this one, and with its own disk. It is not started.
func (n *Node) Clone() *Node {
	c := n.world.add(n.nodeID)
	n.world.Record(Event{Kind: "clone", Node: n.ID(), Detail: strconv.Itoa(c.ID())})
	return c
}

// Pause stops the node's process for a while, as SIGSTOP does. Its timers fire late.
func (n *Node) Pause(d time.Duration) { n.host.Pause(d) }

// Skew makes the node's clocks run faster (or slower) by parts per million from now on.
func (n *Node) Skew(ppm int) { n.host.Skew(ppm) }

// JumpClock moves the node's wall clock.
func (n *Node) JumpClock(d time.Duration) { n.host.JumpClock(d) }

// Spawn starts an actor of the app on the node, in its present life, and returns the PID by which other nodes know it.
func (n *Node) Spawn(p *actor.Props, name string) (*actor.PID, error) {
	pid, err := n.host.Spawn(p, name)
	if err != nil {
		return nil, fmt.Errorf("testkit: %w", err)
	}
	return n.PID(pid.GetId()), nil
}
