package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/messages/vitals"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/health/bundlelog"
	"github.com/hupe1980/rivven-cluster/node/internal/health/diagnose"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkalink"
	"github.com/hupe1980/rivven-cluster/node/internal/spool"
	"github.com/hupe1980/rivven-cluster/node/internal/start/swimwiring"
	"github.com/hupe1980/rivven-cluster/node/internal/start/wiring"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// ErrStopped is the internal reason for which a node that was shut down normally has stopped. [Node.Err] returns nil instead of it.
var ErrStopped = errors.New("the node was shut down")

// Node is a running node. Its methods are safe for concurrent use.
type Node struct {
	cfg     Config
	opts    options
	system  *actors.System
	root    *actor.PID
	started chan struct{} // closed once the node listens, or has failed to start
	ready   chan struct{} // closed once the node belongs to a cluster and all its actors run
	done    chan struct{}
	state   atomic.Pointer[nodeState]
	ring    *swimwiring.Ring
	early   *wiring.Early
	spools  []*spool.Queue

	plainLog *zap.Logger // the system's logger before the node began to keep its lines; nil if it doesn't

	stopping chan struct{} // closed when the root actor begins to stop its children

	reloaded  atomic.Pointer[Config] // the configuration since the last Reload; nil before
	reloading sync.Mutex

	mu  sync.Mutex
	err error
}

// nodeState is what the root actor publishes for the methods of Node.
type nodeState struct {
	store         raftactor.NodeStorage
	replica       uint64 // this node's replica id in every group
	address       string
	gossipAddress string
	adminAddress  string
	healthAddress string
	kafkaAddress  string
	kafkaCert     *kafkalink.Certificate // nil unless Kafka's listeners have their own
	tokens        *access.Tokens
	clusterID     string
	peers         []raftactor.Peer
	draining      bool
	targetVoters  int      // of the autopilot; 0 without it
	waitingFor    []string // why the node does not belong to a cluster yet

	// lastChildren has the ids of the root actor's children when it began to stop, and timeToStop is how long they get.
	lastChildren []string
	timeToStop   time.Duration
}

// waitReason describes why the node does not belong to a cluster yet.
func (f *nodeState) waitReason() string {
	if len(f.waitingFor) == 0 {
		return "waits to form or join a cluster"
	}
	return "waits for peers to form or join a cluster: " + strings.Join(f.waitingFor, "; ") + "; next step: " + diagnose.JoinStep(f.waitingFor)
}

// Get asks the root actor for its *Node. Use it after spawning Props under your own supervisor.
type Get struct{}

// Start starts a node on system and returns once the node listens, or when ctx ends. The node forms or joins a cluster after that: see
// WaitReady. If the system has no environment ([actors.Env]) yet, Start installs the real one.
func Start(ctx context.Context, system *actor.ActorSystem, cfg Config, opts ...Option) (*Node, error) {
	return start(ctx, system, cfg, opts)
}

func start(ctx context.Context, system *actor.ActorSystem, cfg Config, opts []Option) (*Node, error) {
	n, err := newNode(cfg, opts)
	if err != nil {
		return nil, err
	}
	if err := remote.CheckSystem(system); err != nil {
		return nil, fmt.Errorf("start node %d: %w", n.cfg.ID, err)
	}
	n.install(system)
	r := newRoot(n) // the same one after a panic, which then stops: the caller has no way to get another Node
	props := actor.PropsFromProducer(func() actor.Actor { return r }, actors.Named(actors.NameNode))
	if _, err := system.Root.SpawnNamed(props, actors.NameNode); err != nil {
		return nil, fmt.Errorf("start node %d: %w", n.cfg.ID, err)
	}
	select {
	case <-n.started:
	case <-ctx.Done():
		system.Root.Stop(system.NewLocalPID(actors.NameNode))
		return nil, fmt.Errorf("start node %d: %w", n.cfg.ID, ctx.Err())
	}
	select {
	case <-n.done:
		return nil, n.Err()
	default:
		return n, nil
	}
}

func newNode(cfg Config, opts []Option) (*Node, error) {
	p, err := newPlan(cfg, opts)
	if err != nil {
		return nil, err
	}
	return p.newNode(), nil
}

// plan is a checked configuration with its options. Each start under a supervisor makes a new Node from it.
type plan struct {
	cfg  Config
	opts options
}

func newPlan(cfg Config, opts []Option) (*plan, error) {
	if err := actors.CheckProtoactor(); err != nil {
		return nil, err
	}
	cfg = cfg.Clone()
	cfg.EnsureDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	p := &plan{cfg: cfg}
	p.opts = options{
		storage: openFiles, components: components{raft: true, swim: true, ring: true},
		group: actors.GroupMeta, machine: metadata.New,
	}
	for _, opt := range opts {
		opt(&p.opts)
	}
	if err := p.opts.addLogs(cfg); err != nil {
		return nil, err
	}
	if err := p.opts.addKafka(cfg); err != nil {
		return nil, err
	}
	if err := p.opts.check(cfg); err != nil {
		return nil, err
	}
	var err error
	if p.opts.backups, err = p.opts.schedule(cfg); err != nil {
		return nil, err
	}
	return p, nil
}

func (p *plan) newNode() *Node {
	n := &Node{cfg: p.cfg, opts: p.opts, started: make(chan struct{}), ready: make(chan struct{}), done: make(chan struct{})}
	n.stopping = make(chan struct{})
	if n.opts.registry == nil {
		own := prometheus.NewRegistry()
		n.opts.registry, n.opts.gatherer = own, own
	}
	n.state.Store(&nodeState{})
	return n
}

// install adds an environment, the logger and the metrics to the system, as far as they are missing.
func (n *Node) install(system *actor.ActorSystem) {
	if n.opts.metrics == nil {
		n.opts.metrics = newMetrics(n.opts.registry, len(n.opts.kinds), func(err error) {
			n.system.Log().Named("node").Warn("metric not exported", zap.Error(err))
		})
	}
	add := []actors.Option{actors.WithMetrics(n.opts.metrics)}
	if n.opts.log != nil {
		add = append(add, n.opts.log)
	}
	n.system = live.Install(system, add...)
	system.Extensions.Register(vitals.NewPulses())
	n.spoolDiagnostics()
	if n.opts.tracing != nil || n.system.Tracer() == actors.NoTracer {
		actors.WithTracer(newTracer(n.opts.tracing, n.cfg.ID))(n.system)
	}
	if n.opts.logLevel != nil {
		recent := &bundlelog.Lines{}
		n.plainLog = n.system.Log()
		actors.WithLogger(recent.Follow(n.system.Log()))(n.system)
		n.opts.recentLog = recent.Bytes
	}
	publishBuildInfo(n.opts.metrics)
	n.root = system.NewLocalPID(actors.NameNode)
	n.ring = swimwiring.NewRing(n.system, n.cfg.Partitioning.VirtualNodes)
	n.early = wiring.EarlyOf(system)
}

// fail stops the node. Err returns the first error.
func (n *Node) fail(err error) {
	n.setErr(err)
	n.system.Log().Named("node").Error("node stops", zap.Error(err))
	n.system.Root.Stop(n.system.NewLocalPID(actors.NameNode))
}

func (n *Node) setErr(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.err == nil {
		n.err = err
	}
}

// addErr adds an error that must not be hidden by an earlier one.
func (n *Node) addErr(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.err = errors.Join(n.err, err)
}

// Done returns a channel that is closed when the node has stopped and its files are closed.
func (n *Node) Done() <-chan struct{} { return n.done }

// Err returns why the node stopped, and the errors of closing its files. It is nil while the node runs, and after a Shutdown that has met no error.
func (n *Node) Err() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if errors.Is(n.err, ErrStopped) {
		return nil
	}
	return n.err
}

// WaitReady returns once the node belongs to a cluster and all its actors run. If ctx ends before that, the error names the peers that
// the node waits for, with the reason.
func (n *Node) WaitReady(ctx context.Context) error {
	select {
	case <-n.ready:
	case <-n.done:
	case <-ctx.Done():
	}
	switch { // several may have happened
	case isClosed(n.done):
		return errors.Join(fmt.Errorf("node %d stopped", n.cfg.ID), n.Err())
	case isClosed(n.ready):
		return nil
	}
	return fmt.Errorf("node %d is not ready, it %s: %w", n.cfg.ID, n.state.Load().waitReason(), ctx.Err())
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Shutdown drains the node ([Drain]) and stops it. The deadline of ctx is the timeout of the drain. If ctx ends first, the node stops without finishing the drain, and Shutdown returns
// an error. It doesn't wait for a handler of a durable kind that blocks. If something else blocks,
// such as a state machine or the disk, it returns five seconds after ctx has ended, or a few seconds after the drain's
// timeout. The error then names the actors that are left, and [Node.Done] tells when the files are closed.
//
// The drain flushes the node's producers of logs. If some of their events aren't acknowledged, the error has their number.
func (n *Node) Shutdown(ctx context.Context) error {
	if isClosed(n.done) {
		return n.Err()
	}
	n.system.Root.Send(n.system.NewLocalPID(actors.NameNode), &Drain{Timeout: live.Remaining(ctx, 0)})
	select {
	case <-n.done:
		return n.Err()
	case <-n.stopping:
	case <-ctx.Done():
	}
	if ctx.Err() == nil {
		overdue, cancel := context.WithTimeout(context.WithoutCancel(ctx), n.state.Load().timeToStop)
		defer cancel()
		select {
		case <-n.done:
			return n.Err()
		case <-overdue.Done():
			return n.blockedErr(overdue.Err())
		case <-ctx.Done():
		}
	}
	n.system.Root.Stop(n.system.NewLocalPID(actors.NameNode))
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopGrace)
	defer cancel()
	select {
	case <-n.done:
		return errors.Join(fmt.Errorf("node %d stopped before it was drained: %w", n.cfg.ID, ctx.Err()), n.Err())
	case <-stopping.Done():
		return n.blockedErr(ctx.Err())
	}
}

// blockedErr names the actors that keep the node from stopping. Each of them blocks, or has a descendant that does.
func (n *Node) blockedErr(cause error) error {
	left := slices.DeleteFunc(slices.Clone(n.state.Load().lastChildren), func(id string) bool {
		_, runs := n.system.ProcessRegistry.GetLocal(id)
		return !runs
	})
	if len(left) == 0 {
		left = []string{actors.NameNode}
	}
	return errors.Join(fmt.Errorf("node %d has not stopped and its files are open, because an actor blocks (in %s): %w",
		n.cfg.ID, strings.Join(left, ", "), cause), n.Err())
}

// stopGrace is how long Shutdown waits for the actors after its context has ended.
const stopGrace = 5 * time.Second

// System returns the actor system that the node runs on.
func (n *Node) System() *actor.ActorSystem { return n.system.ActorSystem }

// Config returns the configuration including defaults, with what [Node.Reload] has changed.
func (n *Node) Config() Config {
	if reloaded := n.reloaded.Load(); reloaded != nil {
		return reloaded.Clone()
	}
	return n.cfg.Clone()
}

// Store returns the node's log store, which an app's own Raft groups use too.
func (n *Node) Store() raftactor.NodeStorage { return n.state.Load().store }

// Peers returns the cluster's first voters, which are the first voters of an app's own groups too. It is the same on each of them. It
// is empty before WaitReady returns, and on a node that joined later: there the leader adds the replica.
func (n *Node) Peers() []raftactor.Peer { return slices.Clone(n.state.Load().peers) }

// ClusterID returns the cluster's id, or "" if the node does not belong to a cluster yet.
func (n *Node) ClusterID() string { return n.state.Load().clusterID }

// Address returns the node's main address, which the PIDs of its actors contain.
func (n *Node) Address() string { return n.state.Load().address }

// GossipAddress returns the address for probes and gossip.
func (n *Node) GossipAddress() string { return n.state.Load().gossipAddress }

// AdminAddress returns the address of the admin API, or "" if that is disabled.
func (n *Node) AdminAddress() string { return n.state.Load().adminAddress }

// HealthAddress returns the address that serves only health and metrics, or "" if there is none.
func (n *Node) HealthAddress() string { return n.state.Load().healthAddress }

// Swim returns the PID of the membership actor. You can use it at once, like those of [Node.PartitionManager] and
// [Node.Group]. Together they keep up to 4,096 messages until the node belongs to a cluster.
func (n *Node) Swim() *actor.PID { return n.early.PID(actors.NameSwim) }

// PartitionManager returns the PID of the partition manager.
func (n *Node) PartitionManager() *actor.PID { return n.early.PID(actors.NameRing) }

// The node's own code uses these PIDs instead. They keep no messages, so a request fails at once while its actor is missing.
func (n *Node) swimPID() *actor.PID    { return n.system.NewLocalPID(actors.NameSwim) }
func (n *Node) managerPID() *actor.PID { return n.system.NewLocalPID(actors.NameRing) }
func (n *Node) groupPID() *actor.PID   { return n.system.NewLocalPID(actors.RaftName(n.opts.group)) }
