package client

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

const (
	// reconnectInterval is the least time between two replacements of an address's connections.
	reconnectInterval = time.Second
	// reachCheckInterval is for how long one check of a node serves all quiet watches.
	reachCheckInterval = 25 * time.Second
	// An HTTP/2 connection that has been silent for pingAfter gets a ping, and is closed after a further pingTimeout.
	pingAfter, pingTimeout = 10 * time.Second, 15 * time.Second
)

// pool owns the connections to one address, for all requests but streams. Only their contexts limit the time.
type pool struct {
	*http.Client
	writes    *writes
	keepUntil time.Time
	reached   atomic.Pointer[time.Time] // when a watch last checked that the node reaches the others
}

func (n *nodes) newPool(node int, keepUntil time.Time) *pool {
	transport := n.transport.Clone()
	transport.ResponseHeaderTimeout = 0
	p := &pool{Client: &http.Client{Transport: transport, CheckRedirect: n.http.CheckRedirect}, keepUntil: keepUntil}
	p.writes = &writes{nodes: n, node: node, pool: p, slots: writeSlots{running: make(chan struct{}, maxRunningWrites)}}
	p.writes.gatherer = gatherer[*sharedWrite, struct{}]{most: coordwire.MaxWrites, send: p.writes.writeAll}
	return p
}

// reconnect gives later requests to an address new connections. Behind a balancer, the old connections may be dead or
// lead to a node that can't serve. Requests that are under way on them go on.
func (n *nodes) reconnect(node int, used *pool) {
	if now := time.Now(); now.After(used.keepUntil) && n.pools[node].Load() == used {
		n.pools[node].CompareAndSwap(used, n.newPool(node, now.Add(reconnectInterval)))
	}
}

// release ends a request's use of a pool.
func (n *nodes) release(node int, used *pool) {
	if n.pools[node].Load() != used {
		used.CloseIdleConnections()
	}
}

// blamesNode reports whether the node or the way to it may be at fault, rather than the request, its key or the load.
func (e *Error) blamesNode() bool {
	switch {
	case e.Status == http.StatusTooManyRequests, e.Code == CodeInvalid && e.Status != 0 && e.Cause != nil: // from a proxy
		return true
	case e.Code == CodeBusy, e.isDeferred(), e.Reason != "" && e.Reason != relay.ReasonDeadline:
		return false
	default:
		return e.Code.isTemporary() || e.Code == CodeTimeout || e.Code == CodeUnknownOutcome
	}
}

// isDeferred reports whether the node has reached the key, which has yet to reply. The routes for JSON say so only in the text.
func (e *Error) isDeferred() bool {
	return e.Code == CodeUnknownOutcome && (e.Reason == relay.ReasonDeferred || strings.Contains(e.Message, " has accepted the request and not answered it yet"))
}

func isCancelled(ctx context.Context) bool { return errors.Is(context.Cause(ctx), context.Canceled) }

// leave sends later requests to the next node, unless they have left this node already.
func (n *nodes) leave(node int) (moved bool) {
	return len(n.bases) > 1 && n.preferred.CompareAndSwap(int64(node), int64((node+1)%len(n.bases)))
}

// settle sends later requests to a node that has served a request which began at first. If they are the same node, the
// answer may be older than another request's reason to leave it.
func (n *nodes) settle(first, node int) {
	if node != first {
		n.preferred.Store(int64(node))
	}
}

// leaveIfCutOff is for quiet watches, to which a node that is cut off looks like a kind without events. It asks for the
// kind's cursor, because a watcher's token may not read the node's health.
func (n *nodes) leaveIfCutOff(ctx context.Context, node int, kind string) (left bool) {
	reached := &n.pools[node].Load().reached
	if last := reached.Load(); last != nil && time.Since(*last) < reachCheckInterval {
		return false
	}
	reached.Store(new(time.Now())) // other watches rely on this check
	ctx, cancel := context.WithTimeout(ctx, firstWait+answerTime)
	defer cancel()
	_, failure := newRelaying(n, relay.Request{Kind: kind, Watch: &relay.Watch{OnlyCursor: true}}).ask(ctx, node)
	if failure == nil || !failure.blamesNode() || failure.Status/100 == 4 {
		return false
	}
	reached.Store(nil)
	return true
}
