package testkit

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit/check"
	"github.com/hupe1980/rivven-cluster/testkit/disk"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
	"github.com/hupe1980/rivven-cluster/testkit/network"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// Parts of a world that are simulated by other packages.
type (
	Net       = network.Network
	NetModel  = network.Model
	Disk      = disk.Disk
	DiskModel = disk.Model
	CrashKind = disk.CrashKind
	Dist      = world.Dist
	Event     = world.Event
	Match     = world.Match
	Outcome   = check.Outcome
	Failure   = world.Failure

	AppDisk      = disk.App
	AppDiskModel = disk.AppModel
)

// The kinds of a crash differ in which unsynced writes are kept: see package disk.
const (
	KeepPageCache = disk.KeepPageCache
	LoseUnsynced  = disk.LoseUnsynced
	TornTail      = disk.TornTail
)

// The outcomes of a client's operation.
const (
	OK        = check.OK
	Failed    = check.Failed
	Unknown   = check.Unknown
	WrongType = check.WrongType
)

// Scenario is what a test runs, once for each seed.
type Scenario struct {
	// Nodes start together with empty disks; default 3.
	Nodes int
	// For is how long a seed runs in virtual time before Heal and the last checks; default 30 s.
	For time.Duration
	// Kinds run on all nodes.
	Kinds []ringactor.Kind
	// KindsOf returns further kinds of a node. It is called before each start, so a test can upgrade one node after the other.
	KindsOf func(id int) []ringactor.Kind
	// Configure changes the config of a node before each start. The default of Raft.SnapshotThreshold is 100 here.
	Configure func(id int, cfg *node.Config)
	// OnReady is called after each start of a node, once the node belongs to a cluster. See also OnStart.
	OnReady func(*World, *Node)
	// Serve is the app's own code that blocks. It runs after each start of each node, as with [Node.Go].
	Serve func(ctx context.Context, n *node.Node) error
	// Setup runs before the first turn: actors, faults, invariants. It may also run the world, by
	// [World.Await] for example, or by a call such as [ringactor.Request] with a [Node].
	Setup func(*World)
	Net   NetModel
	Disk  DiskModel
	Turns TurnModel
	// Limits are of the nodes: see node.WithLimits.
	Limits node.Limits
	// Workload adds clients and operators; the zero Workload adds none.
	Workload Workload
	// Chaos adds random faults; the zero Plan adds none.
	Chaos Plan
	// Vary, if set, changes the scenario for each seed before anything else happens. It draws from r alone. [VaryCluster] varies everything.
	Vary func(r *rand.Rand, s *Scenario)
	// Bubble runs the world under testing/synctest. It is for tasks that use goroutines, channels,
	// package time or context.WithTimeout, and for actors that use goroutines, RequestFuture with a
	// timeout. [Run] sets it by itself for a seed in which an actor uses SetReceiveTimeout or protoactor's scheduler.
	Bubble bool
	// ActorsOnly is for apps without a cluster: the nodes run the actors that the scenario spawns and what connects them, but no Raft, membership or
	// partitions.
	ActorsOnly bool
	// AllowPanics lets actors, tasks, handlers, activities and workflows panic. Otherwise a panic fails the seed, unless
	// it wraps actors.ErrFatal or becomes the error of a request. In an [AppScenario] the latter fails it too.
	AllowPanics bool
	// Parallel lets [Run] run as many seeds at the same time as go test's -parallel allows, with the
	// same results. The scenario's functions must then share no variables between seeds: make those
	// in Vary or Setup. It has no effect with Bubble.
	Parallel bool
	// OnStart is called after each start of a node, as soon as it listens and before it belongs to a cluster. That is when
	// node.Start returns, so spawn the app's own actors here. It must not run the world.
	OnStart func(*World, *Node)

	newApp       func(*World) App // nil unless AppScenario has made it
	machine      *Machine         // nil unless MachineScenario has made it
	deploysLast  bool             // the saved plan of an App lacks the rollout
	noDrains     bool             // a saved plan rules out drains in deployments
	noWaits      bool             // a saved plan rules out that deployments wait for replicas
	notesCrashes bool             // the nodes have crash notes, and so set work aside
	endsAtRest   bool             // see checks.checkRest
	basic        bool             // a saved plan rules out an extended world
	extended     bool             // see savedPlan.Extended
	noRewinds    bool             // a saved plan rules out rewinds
	rewinds      bool             // see savedPlan.Rewinds
	nearby       bool             // a saved plan rules out zones and regions
	distant      bool             // see savedPlan.Distant
	notFar       bool             // a saved plan rules out the longest round trips
	far          bool             // see savedPlan.Far
	lowLimits    bool             // the seed may also lower limits that have no setting
}

func (s *Scenario) setDefaults() {
	if s.Nodes == 0 {
		s.Nodes = 3
	}
	if s.For == 0 {
		s.For = 30 * time.Second
	}
}

// World is one run of one seed: nodes, network, disks and clock. It must be used only on the goroutine that runs it,
// and by tasks ([Node.Go]).
type World struct {
	*world.World
	t         testing.TB
	scenario  Scenario
	nodes     []*Node
	net       *Net
	log       *productLog
	observed  *observer
	chaos     chaos
	checks    checks
	onReady   []func(*Node)
	sometimes map[string]bool
	clients   map[int]*Client
	clientIDs []int
	load      load.Cluster
	traffic   *load.Traffic // nil where none was asked for
	sums      *load.Sums
	calls     *load.Calls
	bank      *load.Bank
	backups   *backups
	reader    reader
	served    served
	app       *appRun     // nil unless the scenario is an AppScenario
	machine   *machineRun // nil unless the scenario is a MachineScenario
	story     *story      // nil unless the run may be reported
	servers   map[*Node]servers
	leftovers []string    // at the end of the run
	timers    *timerWatch // nil unless the seed is watched

	applyTimes map[int]time.Duration // by node: what its state machines take for a message, beside the model's time

	// moreOptions, if set, completes the options and the configuration of a node that starts.
	moreOptions func(*Node, *actor.ActorSystem, *node.Config) []node.Option
}

func newWorld(t testing.TB, s Scenario, c world.Config) *World {
	s.setDefaults()
	w := &World{t: t, scenario: s, sometimes: make(map[string]bool), clients: make(map[int]*Client)}
	w.chaos.world, w.checks.world = w, w
	c.AllowPanics = s.AllowPanics
	c.BeforeTurn, c.AfterStep = w.beforeTurn, w.afterStep
	c.TurnTime = w.withSlowAppliers(s.Turns.time(world.SeededRand(c.Seed, "turns")))
	w.World = world.New(c)
	w.load = w.newLoad()
	w.lowerLimits()
	if s.Workload.Callers > 0 {
		w.calls = load.NewCalls(&w.load, max(s.Workload.Keys, 1))
	}
	if s.Workload.Accounts > 0 {
		w.bank = load.NewBank(&w.load, s.Workload.Accounts)
	}
	w.servers, w.chaos.atBoundary = map[*Node]servers{}, s.Chaos.boundaryFaults(w)
	w.log = newProductLog(w)
	w.chaos.drainRand = w.SeededRand("drain")
	w.net = network.New(w.World, s.Net)
	w.observed = newObserver(w)
	for i := range s.Nodes {
		w.add(i + 1)
	}
	return w
}

func (w *World) beforeTurn(h *world.Host, actor string, message any) {
	w.observed.onTurn(h, actor, message)
	if len(w.chaos.byStep) > 0 {
		w.chaos.injectPlanned()
	}
	if w.timers != nil && !actors.Reserved(actor) {
		w.timers.record(true)
	}
}

func (w *World) afterStep() {
	w.timers.record(false)
	w.checks.checkInvariants()
}

// callApp calls the scenario's OnStart or OnReady, which may be nil.
func (w *World) callApp(f func(*World, *Node), n *Node) {
	if f != nil {
		w.timers.record(true)
		f(w, n)
		w.timers.record(false)
	}
}

// mainGroup returns the group that every node runs.
func (w *World) mainGroup() string {
	if w.scenario.machine != nil {
		return machineGroup
	}
	return actors.GroupMeta
}

// addresses returns the addresses of the scenario's first nodes.
func (w *World) addresses() []string {
	out := make([]string, w.scenario.Nodes)
	for i := range out {
		out[i] = w.nodes[i].Address()
	}
	return out
}

// Node returns a node, counted from 1.
func (w *World) Node(i int) *Node { return w.nodes[i-1] }

// Nodes returns all nodes, including those that are down.
func (w *World) Nodes() []*Node { return append([]*Node(nil), w.nodes...) }

func (w *World) anyNode(r *rand.Rand) *Node { return w.nodes[r.IntN(len(w.nodes))] }

// Net is the network.
func (w *World) Net() *Net { return w.net }

// Rand returns a generator of the test's own, by name.
func (w *World) Rand(name string) *rand.Rand { return w.SeededRand("test/" + name) }

// start starts the scenario's nodes.
func (w *World) start() {
	for _, n := range w.nodes {
		n.start()
	}
}

// AddNode adds a node that knows the addresses of the scenario's first nodes. It is not started.
func (w *World) AddNode() *Node {
	n := w.add(len(w.nodes) + 1)
	w.Record(Event{Kind: "add", Node: n.ID()})
	return n
}

func (w *World) failWorld(format string, args ...any) {
	w.Fail("testkit", "%s", fmt.Sprintf(format, args...))
}
