package testkit

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/node/raftnode"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/remote/transport"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
)

const (
	machineGroup = "machine"
	// machineThreshold makes each node take a snapshot about once a second.
	machineThreshold = 20
	// machineElection is short, so that the group has a leader between most faults.
	machineElection = 300 * time.Millisecond
	machineClients  = 10
	machineRate     = 40 // requests a second
	// firstMachineClient leaves the low numbers to the test's own clients.
	firstMachineClient = 3000

	sameAsTheLog = "answers are those of the log"
)

// spawnRaftNode is the type of [boundary.SpawnRaftNode].
type spawnRaftNode = func(
	system *actors.System, cfg raftnode.Config, id uint64, network transport.Transport,
	openDisk func() (logstore.Store, snapshots.Files, error), generations, knownMembers boundary.SmallFile,
) (n *raftnode.Node, leave func(limit time.Duration), err error)

// raftProcess is one life of a node in a [MachineScenario].
type raftProcess struct {
	*raftnode.Node
	leave func(limit time.Duration)
}

// memoryFile is a small file that no fault hits.
type memoryFile struct{ content []byte }

func (f *memoryFile) Read() ([]byte, error) { return f.content, nil }

func (f *memoryFile) Write(b []byte) error {
	f.content = slices.Clone(b)
	return nil
}

// machineRun is the run of a [Machine] in one world.
type machineRun struct {
	Machine
	world    *World
	log      []consensus.Entry // the commands, as the first replica applied them
	answers  []machineAnswer
	requests machineRequests
	resting  bool // the clients begin no requests
}

// machineAnswer is a node's reply to a query at an index of the log, or to the command at that index.
type machineAnswer struct {
	operation
	node  int
	index uint64
}

// newMachineRun fails the seed if the scenario or the machine is wrong.
func newMachineRun(w *World) *machineRun {
	s, p := w.scenario, w.scenario.Chaos
	m := &machineRun{Machine: *s.machine, world: w, requests: machineRequests{machine: *s.machine}}
	switch {
	case m.New == nil || m.Command == nil:
		w.failWorld("a Machine needs New and Command")
	case len(s.Kinds) > 0 || s.KindsOf != nil || s.Configure != nil || s.OnStart != nil || s.OnReady != nil || s.Serve != nil || s.ActorsOnly || s.Workload != (Workload{}):
		w.failWorld("a MachineScenario has no full nodes: leave out Kinds, KindsOf, Configure, OnStart, OnReady, Serve, ActorsOnly and Workload")
	case max(p.Wipe, p.Demote, p.Move, p.Drain, p.Factor, p.Split, p.Link, p.Lose) > 0:
		w.failWorld("a MachineScenario has no full nodes: leave out the faults Wipe, Demote, Move, Drain, Factor, Split, Link and Lose")
	default:
		checkRules(w, m.Machine)
	}
	return m
}

func (m *machineRun) startNode(n *Node, system *actors.System) {
	cfg := raftnode.Config{
		Address: n.Address(), Peers: m.world.addresses(), DataDir: "disk", Group: machineGroup, Machine: m.New,
		ElectionTimeout: machineElection, SnapshotThreshold: machineThreshold,
	}
	open := func() (logstore.Store, snapshots.Files, error) { return n.openDisk(system.Env()) }
	spawn := boundary.SpawnRaftNode.(spawnRaftNode)
	running, leave, err := spawn(system, cfg, n.NodeID(), n.endpoint.Transport(), open, n.disk.SmallFile(), n.knownMembers)
	if err != nil {
		m.world.failWorld("node %d does not start: %v", n.ID(), err)
		return
	}
	n.endpoint.ResetConns()
	n.raft, n.leaving = &raftProcess{running, leave}, false
}

// start starts the clients. The check of their history orders it by the log, and checkAnswers is its model.
func (m *machineRun) start() {
	m.world.drive(firstMachineClient, machineClients, machineRate, m.request)
	m.world.checks.models = append(m.world.checks.models, porcupine.Model{
		Init: func() any { return nil },
		Step: func(state, _, _ any) (bool, any) { return true, state },
	})
}

func (m *machineRun) request(c *Client, n *Node, done func(Outcome)) {
	if m.resting {
		done(Failed)
		return
	}
	var x operation
	var message proto.Message
	if m.Query != nil && c.rand.IntN(3) == 0 {
		x.query = proto.Clone(m.requests.query(c.rand))
		message = consensus.NewQuery(x.query)
	} else {
		x.entry.Command = proto.Clone(m.requests.command(c.rand))
		message = consensus.NewPropose(x.entry.Command)
	}
	c.Do(n, actors.RaftName(machineGroup), message, x, func(answer any, err error) (any, Outcome) {
		result, err := consensus.Reply[proto.Message](answer, err)
		if err != nil {
			return err, OutcomeOf(err)
		}
		x.reply = reply{message: result}
		m.answers = append(m.answers, machineAnswer{x, n.ID(), indexOf(answer)})
		m.requests.remember(x)
		return x.reply, OK
	}, done)
}

// onApplied adds to the log, and returns the event without its result. A result may be a part of the machine's state, which
// later commands have changed by now, so only what clients receive is compared.
func (m *machineRun) onApplied(applied *consensus.Applied) *consensus.Applied {
	if e := applied.Entry; e.Index > m.last() {
		e.Command = proto.Clone(e.Command)
		m.log = append(m.log, e)
	}
	return &consensus.Applied{Entry: applied.Entry, Err: applied.Err}
}

// last returns the index of the last command.
func (m *machineRun) last() uint64 {
	if len(m.log) == 0 {
		return 0
	}
	return m.log[len(m.log)-1].Index
}

// finish restores snapshots in both ways, whatever the faults have done, and checks the answers.
func (m *machineRun) finish() {
	w := m.world
	m.awaitCommands()
	if leader, _ := w.Leader(); w.Failure() == nil && w.scenario.Nodes >= 3 {
		follower := w.NodesWithout(leader)[0]
		follower.Crash(KeepPageCache)
		m.awaitCommands()
		follower.Restart()
		m.awaitCommands()
		m.queryAll()
	}
	for _, n := range w.nodes {
		if n.Up() && w.Failure() == nil {
			n.Crash(LoseUnsynced)
			n.Restart()
		}
	}
	m.queryAll()
	m.awaitCommands()
	m.queryAll()
	w.Require("snapshots are restored", w.Stopped() || w.Counts()[snapshotRestored] > 0, "no node has started from a snapshot")
	m.checkAnswers()
}

// awaitCommands waits for so many commands that a node which has missed them needs a snapshot.
func (m *machineRun) awaitCommands() {
	const count = 3 * machineThreshold
	before := len(m.log)
	m.world.checks.await(eventual{"the group takes commands", recoversWithin, func(View) error {
		if got := len(m.log) - before; got < count {
			return fmt.Errorf("%d of %d commands were applied", got, count)
		}
		return nil
	}})
}

// queryAll lets the clients rest, and asks each node about its own state. Unlike the clients it also compares refusals, which
// carry no index.
func (m *machineRun) queryAll() {
	w, r := m.world, m.world.SeededRand("machine/queries")
	m.resting = true
	defer func() { m.resting = false }()
	w.RunFor(load.ClientTimeout)
	w.checks.await(eventual{"all replicas catch up", recoversWithin, SameIndexes})
	index := m.last()
	for _, n := range w.nodes {
		for i := 0; i < queriesPerRound && m.Query != nil && n.Up() && w.Failure() == nil; i++ {
			x := operation{query: proto.Clone(m.requests.query(r))}
			answer, err := n.Ask(actors.RaftName(machineGroup), consensus.NewStaleQuery(x.query), load.ClientTimeout)
			x.reply = replyOf(consensus.Reply[proto.Message](answer, err))
			if m.last() == index { // otherwise the test has clients of its own
				m.answers = append(m.answers, machineAnswer{x, n.ID(), index})
			}
		}
	}
}

// checkAnswers compares the nodes' answers with those of a machine that applies the whole log.
func (m *machineRun) checkAnswers() {
	if m.world.Failure() != nil || m.world.Stopped() {
		return
	}
	slices.SortStableFunc(m.answers, func(a, b machineAnswer) int { return cmp.Compare(a.index, b.index) })
	machine, log := m.New(), m.log
	var result reply // of the last command
	for _, a := range m.answers {
		for ; len(log) > 0 && log[0].Index <= a.index; log = log[1:] {
			result = replyOf(machine.Apply(log[0]))
		}
		want := result
		if a.query != nil {
			want = a.putTo(machine)
		}
		if want.refused {
			want.reason = consensus.FailedFrom(errors.New(want.reason)).GetMessage() // as it is sent
		}
		if !a.reply.equal(want) {
			m.world.Fail(sameAsTheLog, "at index %d, node %d answers %v with %s, unlike a machine that has applied the whole log; "+
				"either Apply isn't deterministic, or a snapshot has lost a part of the state", a.index, a.node, a.operation, a.reply.insteadOf(want))
			return
		}
	}
}
