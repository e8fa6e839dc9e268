package network

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/transport"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

const (
	handshakeTimeout = 5 * time.Second
	idleTimeout      = 10 * time.Second // as QUIC's for connections with streams
	// localLatency is how long a packet from a node to itself takes.
	localLatency = 20 * time.Microsecond
)

// Endpoint connects a host to the network.
type Endpoint struct {
	network   *Network
	host      *world.Host
	nodeID    uint64
	main      string
	gossip    string
	transport *nodeTransport // of the present life, once it listens
	orphaned  []*conn        // peers' ends of connections that an earlier life had
	refuses   bool           // the machine runs and no process listens
}

// Add gives a host an endpoint. Its certificate names nodeID; main and gossip are the addresses of its two sockets. Hosts are added in the
// order of their numbers.
func (n *Network) Add(h *world.Host, nodeID uint64, main, gossip string) *Endpoint {
	e := &Endpoint{network: n, host: h, nodeID: nodeID, main: main, gossip: gossip}
	n.endpoints = append(n.endpoints, e)
	return e
}

func (n *Network) at(address string) *Endpoint {
	for _, e := range n.endpoints {
		if e.main == address || e.gossip == address {
			return e
		}
	}
	return nil
}

// Transport returns the transport for the remote of the host's present life.
func (e *Endpoint) Transport() transport.Transport {
	return &nodeTransport{endpoint: e, host: e.host, life: e.host.Life(), network: e.network}
}

// Crash ends the transport of a process without telling its peers. If the machine still runs, it refuses the next packet, and the sender learns that the process has exited.
// Otherwise the peers notice by their idle timeout, or when the node is back and does not know their connections: see [Endpoint.ResetConns].
func (e *Endpoint) Crash(machineRuns bool) {
	e.refuses = machineRuns
	if t := e.transport; t != nil {
		t.crash()
		e.transport = nil
	}
}

// ResetConns tells the peers that the connections of earlier lives are gone, as a host does that gets packets of a connection that it does
// not know.
func (e *Endpoint) ResetConns() {
	orphaned := e.orphaned
	e.orphaned = nil
	for _, c := range orphaned {
		peer := c.transport.endpoint
		e.network.world.After(e.network.latency(e, peer), func() {
			if e.network.Connected(e.host.ID(), peer.host.ID()) {
				c.closeWith(errReset, nil, false)
			}
		})
	}
}

// nodeTransport is one life of a node's endpoint.
type nodeTransport struct {
	endpoint *Endpoint
	network  *Network
	host     *world.Host
	life     int
	handler  transport.Handler
	conns    []*conn // in the order in which they were opened
	closed   bool
}

func (t *nodeTransport) Listen(h transport.Handler) (transport.Endpoints, error) {
	t.handler = h
	t.endpoint.transport, t.endpoint.refuses = t, false
	return transport.Endpoints{Main: t.endpoint.main, Gossip: t.endpoint.gossip}, nil
}

// whenAwake calls f once the process is not paused. If the process has ended, it doesn't call f.
func (t *nodeTransport) whenAwake(f func()) {
	t.host.WhenAwake(t.life, func() {
		if !t.closed {
			f()
		}
	})
}

// Find implements transport.Finder.
func (t *nodeTransport) Find(find uint64, address string) {
	t.network.world.After(time.Millisecond, func() {
		t.whenAwake(func() {
			addresses, err := t.network.resolve(address)
			t.handler.Found(find, addresses, err)
		})
	})
}

// resolve returns the addresses that a name stands for.
func (n *Network) resolve(address string) ([]string, error) {
	if n.at(address) != nil {
		return []string{address}, nil
	}
	_, port, _ := strings.Cut(address, ":")
	var out []string
	for _, id := range n.names[address] {
		host, _, _ := strings.Cut(n.endpoints[id-1].main, ":")
		out = append(out, host+":"+port)
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("no such host: %s", address)
	}
	return out, nil
}

func (t *nodeTransport) Dial(dial uint64, kind transport.Kind, address string, expect uint64) {
	n, from := t.network, t.endpoint
	to := n.at(address)
	if found, _ := n.resolve(address); to == nil {
		for _, a := range found { // each in turn, as QUIC does
			if to = n.at(a); to.host.Up() && n.reaches(from.host.ID(), to.host.ID(), kind) {
				break
			}
		}
	}
	fail := func(after time.Duration, err error) {
		n.world.After(after, func() { t.whenAwake(func() { t.handler.DialFailed(dial, err) }) })
	}
	if to == nil {
		fail(time.Millisecond, fmt.Errorf("no such host: %s", address))
		return
	}
	n.world.After(n.latency(from, to), func() {
		target := to.transport
		switch {
		case to.refuses && n.reaches(from.host.ID(), to.host.ID(), kind):
			fail(n.latency(to, from), transport.ErrExited)
		case !to.host.Up() || target == nil || target.closed || to.host.Paused() || from != to && !n.reaches(from.host.ID(), to.host.ID(), kind):
			fail(handshakeTimeout, errors.New("handshake did not complete in time"))
		case expect != 0 && to.nodeID != expect:
			fail(time.Millisecond, &transport.CloseError{Code: transport.CodeCertificate, Reason: fmt.Sprintf("it names node %d, and node %d was expected", to.nodeID, expect)})
		default:
			t.connect(dial, kind, target)
		}
	})
}

// refused handles a packet to a machine on which no process listens. It reports whether that is so.
func (c *conn) refused() bool {
	from, to := c.endpoint(), c.peer.endpoint()
	if !c.peer.transport.closed || !to.refuses {
		return false
	}
	c.transport.network.world.After(c.transport.network.latency(to, from), func() {
		if !c.peer.link().cut {
			c.transport.whenAwake(func() { c.closeWith(transport.ErrExited, nil, false) })
		}
	})
	return true
}

// connect makes both ends of a connection. The accepting side is notified first.
func (t *nodeTransport) connect(dial uint64, kind transport.Kind, target *nodeTransport) {
	n := t.network
	if t.closed || t.life != t.host.Life() {
		return
	}
	n.ids += 2
	a := &conn{transport: t, id: n.ids, kind: kind}
	b := &conn{transport: target, id: n.ids + 1, kind: kind}
	a.peer, b.peer = b, a
	for _, c := range []*conn{a, b} {
		for class := range c.streams {
			c.streams[class].conn, c.streams[class].class = c, actors.Class(class)
		}
	}
	t.conns, target.conns = append(t.conns, a), append(target.conns, b)
	target.whenAwake(func() { b.open(func() { target.handler.Accepted(b) }) })
	n.world.After(n.latency(target.endpoint, t.endpoint), func() {
		t.whenAwake(func() {
			if a.gone {
				t.handler.DialFailed(dial, errIdle)
				return
			}
			a.open(func() { t.handler.Dialed(dial, a) })
		})
	})
}

// Close ends all connections at once; peers that can be reached are told.
func (t *nodeTransport) Close() {
	t.closed = true
	for _, c := range slices.Clone(t.conns) {
		c.closeWith(nil, &transport.CloseError{Code: transport.CodeShutdown, Reason: "shut down", Remote: true}, true)
	}
}

// crash ends the transport without telling the peers. They notice by their idle timeout, or when the node is back.
func (t *nodeTransport) crash() {
	t.closed = true
	for _, c := range slices.Clone(t.conns) {
		c.gone = true
		peer := c.peer
		t.network.world.After(idleTimeout, func() { peer.closeWith(errIdle, nil, false) })
	}
	t.rememberOrphans()
}

var (
	errIdle  = errors.New("timeout: no recent network activity")
	errReset = errors.New("received a stateless reset")
)

// rememberOrphans keeps the peers' ends of this node's connections, so that a later process can reset them.
func (t *nodeTransport) rememberOrphans() {
	for _, c := range t.conns {
		if !c.peer.gone {
			t.endpoint.orphaned = append(t.endpoint.orphaned, c.peer)
		}
	}
	t.conns = nil
}

// endConns ends every connection between two nodes, on both sides, as an idle timeout does.
func (n *Network) endConns(a, b int) {
	for _, e := range n.endpoints {
		if id := e.host.ID(); id != a && id != b || e.transport == nil {
			continue
		}
		for _, c := range slices.Clone(e.transport.conns) {
			id, other := e.host.ID(), c.peer.transport.host.ID()
			if c.kind != transport.KindDatagram && (id == a && other == b || id == b && other == a) {
				c.closeWith(errIdle, nil, false)
			}
		}
	}
}

func (n *Network) latency(from, to *Endpoint) time.Duration {
	if from == to {
		return localLatency
	}
	return n.model.Latency.Draw(n.link(from.host.ID(), to.host.ID()).rand)
}
