package network

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// conn is one end of a connection.
type conn struct {
	transport *nodeTransport
	peer      *conn
	id        uint64
	kind      transport.Kind
	opened    bool // its own side knows of it
	gone      bool
	streams   [actors.Classes]stream
	inboxes   [actors.Classes]transport.Inbox
	receiving func(actors.Class) transport.Inbox
	backlog   []func()      // what came before its side was ready, in order
	lastAt    time.Duration // of the connection message
	toPeer    *link         // the direction in which this end sends
	finishing bool
	finished  bool
	path      transport.PathStats
}

// stream is one direction of one class.
type stream struct {
	conn      *conn
	class     actors.Class
	out       transport.Outbox
	scheduled bool
	lastAt    time.Duration // when what was sent last arrives; later data does not overtake it
	window    window
	// run has the frames that are being sent. So many of its bytes are unsent, and so many of all runs haven't arrived.
	run               *packet
	unsent, unarrived int
	isWaking          bool // it goes on when the next acknowledgement is back
}

func (c *conn) ID() uint64           { return c.id }
func (c *conn) Kind() transport.Kind { return c.kind }
func (c *conn) NodeID() uint64       { return c.peer.transport.endpoint.nodeID }
func (c *conn) RemoteAddr() string   { return c.peer.transport.endpoint.main }

// Path implements [transport.Measured] for the packets of streams. The round trip leaves out the wait for bandwidth.
func (c *conn) Path() transport.PathStats { return c.path }

// measure counts a packet, and smooths the round trip as QUIC does.
func (c *conn) measure(latency time.Duration) {
	c.path.PacketsSent++
	c.path.RTT += (2*latency - c.path.RTT) / time.Duration(min(c.path.PacketsSent, 8))
}

func (c *conn) endpoint() *Endpoint { return c.transport.endpoint }

func (c *conn) link() *link {
	if c.toPeer == nil {
		c.toPeer = c.transport.network.link(c.transport.host.ID(), c.peer.transport.host.ID())
	}
	return c.toPeer
}

// latency draws how long a packet to the other end takes.
func (c *conn) latency() time.Duration {
	if c.endpoint() == c.peer.endpoint() {
		return localLatency
	}
	return c.transport.network.model.Latency.Draw(c.link().rand) + c.link().delay
}

// open reports the new connection to the handler of its side, and then delivers the frames that have already arrived.
func (c *conn) open(announce func()) {
	if c.gone {
		return
	}
	c.opened = true
	announce()
	c.flushBacklog()
}

// SendConnMessage sends one frame of the first stream.
func (c *conn) SendConnMessage(frame []byte) {
	frame = slices.Clone(frame)
	c.carry(func(to *conn) {
		to.transport.network.world.TraceFrame(c.id, 0, frame)
		to.whenOpen(func() { to.transport.handler.ConnMessage(to, frame) })
	})
}

// packet is something on its way to the other end of a connection.
type packet struct {
	from    *conn
	link    *link
	deliver func(to *conn) // nil: frames of a stream
	stream  *stream
	size    int    // what it takes of the link and the window
	frames  []byte // used again with the packet; of a run that travels in pieces, only the last has them
}

// maxPooledBytes bounds the buffers that are used again.
const maxPooledBytes = 16 << 10

func (n *Network) takePacket() *packet {
	last := len(n.pool) - 1
	if last < 0 {
		return &packet{}
	}
	p := n.pool[last]
	n.pool = n.pool[:last]
	return p
}

// freePacket takes a packet back whose frames were received. Receivers keep no frames.
func (n *Network) freePacket(p *packet) {
	if cap(p.frames) <= maxPooledBytes {
		*p = packet{frames: p.frames[:0]}
		n.pool = append(n.pool, p)
	}
}

// carry delivers something in the order of the first stream. Different streams may overtake each other.
func (c *conn) carry(deliver func(to *conn)) { c.send(&packet{from: c, deliver: deliver}) }

func (c *conn) send(p *packet) {
	if c.gone {
		return
	}
	n := c.transport.network
	from, to := c.endpoint(), c.peer.endpoint()
	p.link = c.link()
	d := c.latency()
	c.measure(d)
	if from != to && p.link.loses(n.model) {
		c.path.PacketsLost++
		d += 25*time.Millisecond + 2*c.latency() // sent again after a probe timeout
		n.world.Count("retransmit")
	}
	last := &c.lastAt
	if p.stream != nil {
		last = &p.stream.lastAt
	}
	n.sent += p.size
	if from != to {
		d += p.link.queueing(p.size, n.model, n.world.Now())
	}
	*last = max(n.world.Now()+d, *last)
	n.world.Post(*last-n.world.Now(), p)
}

// Run waits for the link and for the receiver, in order.
func (p *packet) Run() {
	l, to := p.link, p.from.peer
	if p.from.endpoint() != to.endpoint() && (!l.open() || l.blocks(p.from.kind)) {
		l.waiting = append(l.waiting, p.Run)
		return
	}
	if p.from.refused() {
		return
	}
	if to.transport.host.Awake(to.transport.life) {
		p.arrive()
		return
	}
	to.transport.host.WhenAwake(to.transport.life, p.arrive)
}

func (p *packet) arrive() {
	to := p.from.peer
	switch {
	case to.transport.closed || to.gone:
	case p.deliver != nil:
		p.deliver(to)
	default:
		p.stream.arrived(p.size)
		if to.receiving != nil {
			p.receive(to)
			return
		}
		to.whenReceiving(func() { p.receive(to) })
	}
}

func (p *packet) receive(to *conn) {
	to.frames(p.stream.class, p.frames)
	to.transport.network.freePacket(p)
}

func (c *conn) whenOpen(f func()) {
	if c.opened {
		f()
		return
	}
	c.backlog = append(c.backlog, f)
}

func (c *conn) flushBacklog() {
	waiting := c.backlog
	c.backlog = nil
	for _, f := range waiting {
		if !c.gone {
			f()
		}
	}
}

// Send drains an outbox into the stream of class.
func (c *conn) Send(class actors.Class, out transport.Outbox) {
	c.streams[class].out = out
	out.Bind(func() { c.scheduleSend(class) })
}

func (c *conn) scheduleSend(class actors.Class) {
	if w := c.transport.network.world; w.InBubble() && w.Defer("stream", func() string { return fmt.Sprint(c.id, class) }, func() { c.scheduleSend(class) }) {
		return
	}
	l := &c.streams[class]
	if l.scheduled || c.gone {
		return
	}
	l.scheduled = true
	c.transport.network.world.Post(0, l)
}

// Run sends what waits in the stream.
func (l *stream) Run() {
	if t := l.conn.transport; t.host.Awake(t.life) {
		l.transmit()
	} else {
		t.host.WhenAwake(t.life, l.transmit)
	}
}

// shortestLatency draws no random number, so acknowledgements don't change the fate of other packets.
func (c *conn) shortestLatency() time.Duration {
	if c.endpoint() == c.peer.endpoint() {
		return localLatency
	}
	return c.transport.network.model.Latency.Min + c.link().delay
}

// transmit encodes what waits, as long as the window is open.
func (l *stream) transmit() {
	c := l.conn
	if c.transport.closed {
		return
	}
	l.scheduled = false
	n := c.transport.network
	l.window.advance(n.world.Now(), windowLimit(c.link().bandwidthIn(n.model), 2*c.shortestLatency()))
	for !c.gone && l.out != nil && !l.window.isFull() && l.transmitNext() {
	}
	l.awaitWindow()
	c.tryFinish()
}

// transmitNext sends a datagram, or a piece of a run of frames, each behind its length. It returns false if none waits.
func (l *stream) transmitNext() bool {
	c, n := l.conn, l.conn.transport.network
	if l.class == actors.Datagram {
		b := l.out.Fill(nil)
		if len(b) > 0 {
			c.datagram(b)
		}
		return len(b) > 0
	}
	if l.unsent == 0 {
		l.run = n.takePacket()
		l.run.frames = l.out.Fill(l.run.frames)
		l.unsent = len(l.run.frames)
	}
	if l.unsent == 0 {
		n.freePacket(l.run)
		return false
	}
	p, size := l.run, l.window.take(l.unsent)
	if size < l.unsent {
		p = n.takePacket()
	}
	l.unsent -= size
	l.unarrived += size
	p.from, p.stream, p.size = c, l, size
	c.send(p)
	return true
}

// arrived sends the acknowledgement on its way.
func (l *stream) arrived(size int) {
	c := l.conn
	l.unarrived -= size
	l.window.acks = append(l.window.acks, ack{at: c.transport.network.world.Now() + c.peer.shortestLatency(), size: size})
	l.awaitWindow()
	c.tryFinish()
}

// awaitWindow makes an event of the next acknowledgement, if the stream is waiting for it.
func (l *stream) awaitWindow() {
	if l.isWaking || !l.window.isFull() || len(l.window.acks) == 0 {
		return
	}
	w := l.conn.transport.network.world
	l.isWaking = true
	w.After(max(l.window.acks[0].at-w.Now(), 0), func() {
		l.isWaking = false
		l.conn.scheduleSend(l.class)
	})
}

func (c *conn) frames(class actors.Class, b []byte) {
	for len(b) > 0 && !c.gone {
		size, width := binary.Uvarint(b)
		if width <= 0 || size > uint64(len(b)-width) {
			c.Close(transport.CodeProtocol, "frame without its length")
			return
		}
		c.frame(class, b[width:width+int(size)])
		b = b[width+int(size):]
	}
}

func (c *conn) frame(class actors.Class, frame []byte) {
	c.transport.network.world.TraceFrame(c.peer.id, class, frame)
	if c.inboxes[class] == nil {
		c.inboxes[class] = c.receiving(class)
	}
	if err := c.inboxes[class].Receive(frame); err != nil {
		closeError := &transport.CloseError{Code: transport.CodeProtocol, Reason: err.Error()}
		errors.As(err, &closeError)
		c.Close(closeError.Code, closeError.Reason)
	}
}

func (c *conn) whenReceiving(f func()) {
	if c.receiving != nil {
		f()
		return
	}
	c.backlog = append(c.backlog, func() {
		if c.receiving != nil {
			f()
		}
	})
}

// Receive starts to read.
func (c *conn) Receive(of func(actors.Class) transport.Inbox) {
	c.receiving = of
	c.flushBacklog()
}

// datagram sends a datagram, which may be lost, duplicated or delayed.
func (c *conn) datagram(b []byte) {
	n := c.transport.network
	from, to := c.endpoint(), c.peer.endpoint()
	l := c.link()
	copies := 1
	if from != to {
		m := n.model
		switch {
		case l.cut, l.noDatagrams > 0, n.blocked[from.host.ID()], n.blocked[to.host.ID()], l.loses(m), m.Corrupt > 0 && l.rand.Float64() < m.Corrupt:
			n.world.Count("datagram lost")
			return
		case m.Dup > 0 && l.rand.Float64() < m.Dup:
			n.world.Count("datagram doubled")
			copies = 2
		}
	}
	queueing := time.Duration(0)
	if from != to {
		if queueing = l.queueing(len(b), n.model, n.world.Now()); queueing > maxQueueing {
			n.world.Count("datagram lost to a slow link")
			return
		}
	}
	for range copies {
		d := c.latency() + queueing
		if n.model.Reorder > 0 && l.rand.Float64() < n.model.Reorder {
			n.world.Count("datagram overtaken")
			d += c.latency() * 4
		}
		n.world.After(d, func() { c.datagramArrives(l, b) })
	}
}

func (c *conn) datagramArrives(l *link, b []byte) {
	to := c.peer
	if c.endpoint() != to.endpoint() && l.held > 0 {
		l.waiting = append(l.waiting, func() { c.datagramArrives(l, b) })
		return
	}
	if l.cut || c.refused() || to.gone || to.receiving == nil {
		return
	}
	to.transport.whenAwake(func() {
		if !to.gone {
			to.frame(actors.Datagram, b)
		}
	})
}

// Finish ends the streams once all their data has arrived.
func (c *conn) Finish() {
	c.finishing = true
	for class := range c.streams {
		if c.streams[class].out != nil {
			c.scheduleSend(actors.Class(class))
		}
	}
	c.tryFinish()
}

func (c *conn) tryFinish() {
	if !c.finishing || c.finished || c.gone {
		return
	}
	for class := range c.streams {
		if l := &c.streams[class]; l.scheduled || l.unarrived > 0 || l.window.isFull() {
			return
		}
	}
	c.finished = true
	c.carry(func(to *conn) { to.whenReceiving(func() { to.transport.handler.Drained(to) }) })
}

// Close ends the connection at once on this side, and on the other side after the latency.
func (c *conn) Close(code transport.Code, reason string) {
	c.closeWith(&transport.CloseError{Code: code, Reason: reason}, &transport.CloseError{Code: code, Reason: reason, Remote: true}, true)
}

// closeWith closes this end with one error and, if tell is true, the other end with another.
func (c *conn) closeWith(here error, there error, tell bool) {
	if c.gone {
		return
	}
	c.gone = true
	t := c.transport
	t.conns = slices.DeleteFunc(t.conns, func(other *conn) bool { return other == c })
	if tell {
		c.notifyPeer(there)
	}
	if !t.closed && c.opened {
		t.network.world.After(0, func() { t.whenAwake(func() { t.handler.Closed(c, here) }) })
	}
}

func (c *conn) notifyPeer(err error) {
	n, l := c.transport.network, c.link()
	n.world.After(c.latency(), func() {
		if l.cut {
			n.world.After(idleTimeout, func() { c.peer.closeWith(errIdle, nil, false) })
			return
		}
		c.peer.transport.whenAwake(func() { c.peer.closeWith(err, nil, false) })
	})
}
