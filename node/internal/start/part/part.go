// Package part is the root actor of a node that runs only one part, for the packages swimnode and raftnode.
package part

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/internal/health/expiry"
	"github.com/hupe1980/rivven-cluster/node/internal/spool"
	"github.com/hupe1980/rivven-cluster/node/internal/start/wiring"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// stopGrace is how long Shutdown waits for the actors after its context has ended.
const stopGrace = 5 * time.Second

// Part is the membership or a Raft group. All its methods run in the root actor.
type Part interface {
	// Open calls [Node.Listen], and then spawns the part's actors.
	Open(ctx actor.Context, n *Node) error
	// Receive handles the messages of those actors. An error stops the node.
	Receive(ctx actor.Context) error
	// Leave hands the node's work over before it stops.
	Leave(ctx actor.Context, then func())
	// Close is called when the actors and the remote have stopped, even if Open has failed.
	Close() error
}

// Node supervises a part. Apart from Listen, its methods are safe for concurrent use.
type Node struct {
	System       *actors.System
	Config       wiring.Settings
	Certificates *certs.Source

	root          *actor.PID
	started, done chan struct{}

	mu  sync.Mutex
	err error

	// These belong to the root actor.
	part             Part
	remote           *remote.Remote
	logs             []*spool.Queue
	expiry           expiry.Monitor
	opened, leaving  bool
	stoppingChildren bool
}

type leave struct{}

// Start checks the configuration, and returns once the node listens.
func Start(ctx context.Context, system *actor.ActorSystem, cfg wiring.Settings, tls certs.Source, p Part) (*Node, error) {
	cfg, err := complete(cfg, tls)
	if err := errors.Join(actors.CheckProtoactor(), remote.CheckSystem(system), err); err != nil {
		return nil, err
	}
	n, err := Spawn(live.Install(system), cfg, tls, p)
	if err != nil {
		return nil, err
	}
	select {
	case <-n.started:
		return n, nil
	case <-n.done:
		return nil, errors.Join(fmt.Errorf("node %d has not started", cfg.ID), n.Err())
	case <-ctx.Done():
		n.stop()
		return nil, fmt.Errorf("start node %d: %w", cfg.ID, ctx.Err())
	}
}

// Spawn starts the root actor with a complete configuration. It doesn't wait, so a simulation can call it.
func Spawn(system *actors.System, cfg wiring.Settings, tls certs.Source, p Part) (*Node, error) {
	n := &Node{System: system, Config: cfg, Certificates: &tls, part: p, started: make(chan struct{}), done: make(chan struct{})}
	n.openLogs()
	n.root = system.NewLocalPID(actors.NameNode)
	props := actor.PropsFromFunc(n.receive, actors.Named(actors.NameNode), actor.WithSupervisor(wiring.Supervision(cfg.ID, n.Fail)))
	if _, err := system.Root.SpawnNamed(props, actors.NameNode); err != nil {
		return nil, fmt.Errorf("start node %d: %w", cfg.ID, err)
	}
	return n, nil
}

func (n *Node) openLogs() {
	actorLines, lines := wiring.SpoolLogs(n.System)
	n.logs = []*spool.Queue{actorLines, lines}
	for _, q := range n.logs {
		wiring.CountDropped(q, n.System.Metrics(), "log")
	}
}

// Listen starts the remote, as [wiring.StartRemote] does, and returns how peers see this node.
func (n *Node) Listen(accepted map[string][]proto.Message, opts ...remote.ConfigOption) (self *actors.PeerInfo, err error) {
	n.remote, err = wiring.StartRemote(n.System, n.Config, accepted, append(opts, remote.WithTLS(*n.Certificates), remote.WithFailureHandler(n.Fail))...)
	if err != nil {
		return nil, err
	}
	return n.remote.Self(), nil
}

func (n *Node) receive(ctx actor.Context) {
	var err error
	switch m := ctx.Message().(type) {
	case *actor.Started:
		err = n.open(ctx)
	case *certificateCheck:
		if m.of == n {
			n.checkCertificate(ctx)
		}
	case *leave:
		if !n.leaving {
			n.leaving = true
			n.part.Leave(ctx, func() { n.stopChildren(ctx) })
		}
	case *actor.Terminated:
		n.drainAfterChildren(ctx)
	case *actor.Stopped:
		n.close()
	default:
		if !n.leaving {
			err = n.part.Receive(ctx)
		}
	}
	if err != nil {
		n.Fail(err)
	}
}

func (n *Node) open(ctx actor.Context) error {
	if n.opened {
		return fmt.Errorf("the root actor of node %d has panicked: start a new node", n.Config.ID)
	}
	n.opened = true
	if err := n.part.Open(ctx, n); err != nil {
		return err
	}
	n.watchCertificate(ctx)
	close(n.started)
	return nil
}

// stopChildren runs while the remote still does, so that peers that wait for an answer are told at once.
func (n *Node) stopChildren(ctx actor.Context) {
	n.stoppingChildren = true
	for _, child := range slices.Backward(ctx.Children()) {
		ctx.Stop(child)
	}
	n.drainAfterChildren(ctx)
}

func (n *Node) drainAfterChildren(ctx actor.Context) {
	if n.stoppingChildren && len(ctx.Children()) == 0 {
		n.stoppingChildren = false
		wiring.DrainAndStop(ctx)
	}
}

func (n *Node) close() {
	if n.remote != nil {
		n.remote.Shutdown(false)
	}
	n.addErr(n.part.Close())
	for _, q := range n.logs {
		q.Flush()
	}
	close(n.done)
}

// Fail stops the node because of an error.
func (n *Node) Fail(err error) {
	n.addErr(err)
	n.System.Log().Named("node").Error("node stops", zap.Error(err))
	n.stop()
}

func (n *Node) stop() {
	if root, runs := n.System.ProcessRegistry.GetLocal(actors.NameNode); runs && !n.Stopped() {
		root.Stop(n.root)
	}
}

func (n *Node) addErr(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.err = errors.Join(n.err, err)
}

// Err returns why the node has stopped by itself, and the errors of closing its files.
func (n *Node) Err() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.err
}

// Done is closed when the node has stopped.
func (n *Node) Done() <-chan struct{} { return n.done }

// Stopped reports whether Done is closed. The names of the node's actors may then belong to a later node.
func (n *Node) Stopped() bool {
	select {
	case <-n.done:
		return true
	default:
		return false
	}
}

// Leave begins what Shutdown waits for.
func (n *Node) Leave() { n.System.Root.Send(n.root, &leave{}) }

// Shutdown lets the part leave and stops the node. If ctx ends first, it stops the node at once. Without a deadline
// that happens after shutdownTimeout, so that an actor that blocks can't keep it from returning.
func (n *Node) Shutdown(ctx context.Context) error {
	if n.Stopped() {
		return n.Err()
	}
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, shutdownTimeout)
		defer cancel()
	}
	n.Leave()
	select {
	case <-n.done:
		return n.Err()
	case <-ctx.Done():
		n.stop()
	}
	select {
	case <-n.done:
		return errors.Join(fmt.Errorf("node %d stopped before it was drained: %w", n.Config.ID, ctx.Err()), n.Err())
	case <-time.After(stopGrace):
		return fmt.Errorf("node %d has not stopped, because an actor blocks: %w", n.Config.ID, ctx.Err())
	}
}

// shutdownTimeout equals the default timeout of a whole node's drain.
const shutdownTimeout = 30 * time.Second
