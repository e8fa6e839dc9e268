package run

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/start/devhost"
	"github.com/hupe1980/rivven-cluster/remote"
)

const (
	devKillTimeout = 30 * time.Second // for a killed node to close its files
	devJoinTimeout = 5 * time.Second  // for a restarted node to start its actors, before it gets requests anyway
)

// devNode is what stays of a node while users stop and start it.
type devNode struct {
	config node.Config
	log    *nodeLog
	admin  net.Listener
	server *http.Server // on admin; nil until the cluster is open

	changing sync.Mutex                 // held while the node is stopped, killed or restarted
	last     atomic.Pointer[generation] // nil if the first start has failed
}

// generation is a node from one start to its end, which elsewhere would be a process.
type generation struct {
	*Node
	host    *devhost.Host
	service *service // nil until the cluster is open
	// ended is cancelled when the node's clients must lose their connections.
	ended context.Context
	end   context.CancelFunc
}

func (g *generation) running() bool { return !g.host.Down.Load() }

// start starts a node on its data directory. listener is that of the app, or nil.
func (c *cluster) start(ctx context.Context, n *devNode, listener net.Listener) (*generation, error) {
	host := &devhost.Host{Cluster: c, ExposesKafka: c.options.exposesKafka()}
	started, err := c.app.startNode(ctx, n.config, n.log, c.traces, host)
	if err != nil {
		return nil, err
	}
	g := &generation{Node: started, host: host}
	g.ended, g.end = context.WithCancel(context.WithoutCancel(ctx))
	if listener != nil {
		g.Listener = endingListener{started.limited(listener), g.ended}
	}
	if !c.options.verbose {
		g.Log = newSlog(zapcore.NewTee(n.log.Core(), c.terminal.With(zap.Uint64("node_id", n.config.ID)).Core()), "app")
	}
	return g, nil
}

// serve runs the app on a node. If either fails while the node should run, that ends the command.
func (c *cluster) serve(g *generation) {
	failed := make(chan error, 1)
	g.service = c.app.serve(c.ctx, g.Node, failed)
	go func() {
		var err error
		select {
		case err = <-failed:
		case <-g.Done():
			err = g.Err()
		}
		if !g.running() {
			return
		}
		select {
		case c.failed <- err:
		default: // the first failure is enough
		}
	}()
}

// running returns the nodes that no user has taken down.
func (c *cluster) running() []*generation {
	var all []*generation
	for _, n := range c.nodes {
		if g := n.last.Load(); g != nil && g.running() {
			all = append(all, g)
		}
	}
	return all
}

// Nodes implements devhost.Cluster.
func (c *cluster) Nodes() client.DevNodes {
	var list client.DevNodes
	for _, n := range c.nodes {
		list.Nodes = append(list.Nodes, client.DevNode{ID: n.config.ID, Running: n.last.Load().running(), Admin: n.config.Admin.Bind})
	}
	return list
}

// Stop implements devhost.Cluster.
func (c *cluster) Stop(id uint64) error { return c.change(id, c.drain) }

// Kill implements devhost.Cluster.
func (c *cluster) Kill(id uint64) error { return c.change(id, c.kill) }

// Restart implements devhost.Cluster.
func (c *cluster) Restart(id uint64) error { return c.change(id, c.restart) }

// change lets one action at a time work on a node.
func (c *cluster) change(id uint64, action func(*devNode) error) error {
	switch {
	case id == 0 || id > uint64(len(c.nodes)):
		return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("there is no node %d: the highest id is %d", id, len(c.nodes))}
	case c.ctx.Err() != nil:
		return &client.Error{Code: client.CodeShuttingDown, Message: "all nodes are stopping, because the command dev ends"}
	}
	n := c.nodes[id-1]
	if !n.changing.TryLock() {
		return &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf("node %d is still stopping or starting: try again when it is done", id)}
	}
	defer n.changing.Unlock()
	if err := action(n); err != nil {
		return &client.Error{Code: client.CodeRefused, Message: err.Error()}
	}
	return nil
}

// endChanges cuts the running actions short, waits for them, and allows no further ones. It may be called again.
func (c *cluster) endChanges() {
	c.ending.Do(func() {
		c.cancel()
		for _, n := range c.nodes {
			n.changing.Lock()
		}
	})
}

// drain stops a node as SIGTERM does under the command run.
func (c *cluster) drain(n *devNode) error {
	g := n.last.Load()
	if g.host.Down.Swap(true) {
		return nil
	}
	defer g.end()
	timeout := c.app.drainTimeout()
	ctx, cancel := context.WithTimeout(c.ctx, timeout)
	defer cancel()
	c.app.handOver(ctx, g.Node, timeout)
	err := errors.Join(g.service.stop(timeout), g.Shutdown(ctx))
	select {
	case <-g.Done():
	default:
		return err
	}
	if err != nil && c.ctx.Err() == nil {
		n.log.Warn("node has not shut down gracefully", zap.Error(err))
	}
	c.notify("node %d was stopped", n.config.ID)
	return nil
}

// kill comes as close to kill -9 as one process can. It cuts the node off before any of its parts learns of the end,
// so that nothing can hand over, release or say goodbye to the other nodes.
func (c *cluster) kill(n *devNode) error {
	g := n.last.Load()
	if g.host.Down.Swap(true) {
		return nil
	}
	g.end()
	system := g.System()
	remote.GetRemote(system).Abort()
	system.Root.Stop(system.NewLocalPID(actors.NameNode))
	g.service.cancel()
	closeListener(g.Listener)
	n.log.Warn("node was killed")
	c.notify("node %d was killed", n.config.ID)
	select {
	case <-g.Done():
		if err := g.Err(); err != nil { // such as unacknowledged events, which any kill may cost
			n.log.Warn("node has not shut down gracefully", zap.Error(err))
		}
		return nil
	case <-time.After(devKillTimeout):
		return fmt.Errorf("node %d is cut off, but an actor blocks and keeps its files open: it can't restart before that returns", n.config.ID)
	}
}

// restart starts a node again, after draining it if it runs.
func (c *cluster) restart(n *devNode) error {
	if err := errors.Join(c.drain(n), c.ctx.Err()); err != nil {
		return err
	}
	var listener net.Listener
	if old := n.last.Load().Listener; old != nil {
		listeners, err := listenFrom(old.Addr().(*net.TCPAddr).Port, 1)
		if err != nil {
			return err
		}
		listener = listeners[0]
	}
	n.log.level.SetLevel(zap.InfoLevel)
	g, err := c.start(context.WithoutCancel(c.ctx), n, listener) // a start that is given up would leave files open
	if err != nil {
		closeListener(listener)
		return err
	}
	c.notify("node %d was started again%s", n.config.ID, g.addresses())
	c.serve(g)
	ctx, cancel := context.WithTimeout(c.ctx, devJoinTimeout)
	defer cancel()
	_ = g.WaitReady(ctx) // if it takes longer, its own API says what it waits for
	n.last.Store(g)
	return nil
}

// notify tells the user at the terminal what has happened to a node.
func (c *cluster) notify(format string, args ...any) {
	_, _ = fmt.Fprintf(c.notices, format+"\n", args...) // the action doesn't depend on it
}
