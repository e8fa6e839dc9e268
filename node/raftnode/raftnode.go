// Package raftnode runs a single Raft group, for apps that need only one replicated state machine. It provides the
// group's log and snapshots and the QUIC remote of a node, through which the app's own actors reach those on the other
// nodes. [Config.Membership] adds the SWIM membership and a hash ring. There are no durable actors, backups or admin API.
//
// It forms and joins groups in the same way as node.StartRaft, and has the same data directory.
package raftnode

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/internal/start/part"
	"github.com/hupe1980/rivven-cluster/node/internal/start/raftwiring"
	"github.com/hupe1980/rivven-cluster/node/internal/start/wiring"
)

// drainMax is how long Shutdown waits at most for open proposals.
const drainMax = raftwiring.DrainMax

// ErrRemoved is the [Node.Fault] of a node that its group has removed.
var ErrRemoved = raftwiring.ErrRemoved

// ErrDiskFull is the [Node.Fault] of a node whose disk has no room for its log. The errors of requests that fail meanwhile
// match it too, in addition to the error that says whether they had an effect.
var ErrDiskFull = raftwiring.ErrDiskFull

// Node is a running replica. Its methods are safe for concurrent use. Those with a context block, so actors send
// messages to [Node.Group] instead.
type Node struct {
	node    *part.Node
	replica *replica
}

// Start starts a replica of a group and returns once it listens. It forms or joins the group after that.
//
// The node logs to the actor system's logger. For another logger or for metrics, pass [actors.WithLogger] or
// [actors.WithMetrics] to [live.Install] first. No actor may send messages while the first node of a system starts,
// because protoactor reads the system's address without a lock.
func Start(ctx context.Context, system *actor.ActorSystem, cfg Config) (*Node, error) {
	r, err := newReplica(cfg)
	if err != nil {
		return nil, err
	}
	settings := wiring.Settings{Advertise: cfg.Address, Bind: cfg.Bind, Peers: cfg.Peers, TCP: cfg.TCP, TCPPort: cfg.TCPPort}
	n, err := part.Start(ctx, system, settings, cfg.TLS, r)
	if err != nil {
		return nil, err
	}
	return &Node{n, r}, nil
}

// WaitReady returns once the node has formed or joined the group. If ctx ends first, the error names the peers that
// the node waits for.
func (n *Node) WaitReady(ctx context.Context) error {
	select {
	case <-n.replica.ready:
	case <-n.Done():
	case <-ctx.Done():
	}
	if n.node.Stopped() {
		return errors.Join(fmt.Errorf("node %d stopped", n.node.Config.ID), n.Err())
	}
	if waiting := n.replica.waiting.Load(); waiting != nil {
		return fmt.Errorf("node %d waits to form or join its group: %s: %w", n.node.Config.ID, strings.Join(waiting.For, "; "), ctx.Err())
	}
	return nil
}

// Group returns the PID of the replica, which takes the messages of package [consensus]. Up to 4,096 of them wait until
// the node is ready.
func (n *Node) Group() *actor.PID { return n.replica.early.PID(actors.RaftName(n.replica.group.Name)) }

// Propose returns the state machine's result for a command, once a majority has the command on disk. It works on every
// node, and first waits until the node is ready. After [consensus.ErrUnknownOutcome] the command may still take effect.
func (n *Node) Propose(ctx context.Context, command proto.Message) (proto.Message, error) {
	if n.replica.drainFor.Load() > 0 { // the replica refuses too, but may have stopped already
		return nil, errors.Join(fmt.Errorf("node %d: %w", n.ID(), consensus.ErrShuttingDown), n.Err())
	}
	return n.ask(ctx, consensus.NewPropose(command))
}

// Query returns the state machine's answer, which reflects every command that was acknowledged before the call.
func (n *Node) Query(ctx context.Context, query proto.Message) (proto.Message, error) {
	return n.ask(ctx, consensus.NewQuery(query))
}

// StaleQuery returns the answer of this node's state machine, which may lack any number of acknowledged commands. It asks
// no other node, so it also works without a leader.
func (n *Node) StaleQuery(ctx context.Context, query proto.Message) (proto.Message, error) {
	return n.ask(ctx, consensus.NewStaleQuery(query))
}

func (n *Node) ask(ctx context.Context, request proto.Message) (proto.Message, error) {
	if err := n.WaitReady(ctx); err != nil {
		return nil, err
	}
	answer, err := consensus.Reply[proto.Message](live.Ask(ctx, n.node.System.ActorSystem, n.Group(), request))
	if err != nil && !errors.Is(err, consensus.ErrRefused) && errors.Is(n.Fault(), ErrDiskFull) {
		return nil, fmt.Errorf("%w (%w)", err, ErrDiskFull)
	}
	return answer, err
}

// Shutdown refuses new proposals with [consensus.ErrShuttingDown], and waits for the open ones for at most two seconds or
// half of the time that ctx has left. Then it hands the leadership to another voter, leaves the membership if it runs
// one, stops the node and closes its files. If ctx ends first, it stops the node at once, waits up to five more seconds
// for that, and returns an error.
func (n *Node) Shutdown(ctx context.Context) error {
	n.beginShutdown(live.Remaining(ctx, 2*drainMax))
	return n.node.Shutdown(ctx)
}

func (n *Node) beginShutdown(remaining time.Duration) {
	n.replica.drainFor.Store(int64(max(min(remaining/2, drainMax), time.Millisecond)))
}

// ID returns the node's id, which its certificate contains.
func (n *Node) ID() uint64 { return n.node.Config.ID }

// Address returns the node's main address, which the PIDs of its actors contain.
func (n *Node) Address() string { return n.node.System.Address() }

// Done returns a channel that is closed when the node has stopped. A new node may then start on the same actor system.
// A node whose replica has halted or was removed doesn't stop: see [Node.Fault].
func (n *Node) Done() <-chan struct{} { return n.node.Done() }

// Err returns why the node has stopped. It is nil while the node runs, and after a Shutdown that has met no error.
func (n *Node) Err() error { return n.node.Err() }

// Fault returns why the replica takes no part in its group although the node runs, or nil. It doesn't block.
// [Config.OnFault] reports each new fault. Having no leader is none: see [Node.Leader].
//
// [consensus.ErrHalted] shows about a second after the replica has halted, for example because Apply has panicked. A
// replica with damaged files is rebuilt from the leader, so it has this fault only while that takes more than a minute.
// [ErrRemoved] shows once the node has learned of its removal, which takes up to 15 seconds if it can reach a member.
// [ErrDiskFull] shows once the disk has refused writes for about four seconds, and ends when the log takes entries again.
func (n *Node) Fault() error { return n.replica.fault.Get() }
