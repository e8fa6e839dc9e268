package quictransport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// connMessagesQueued is how many outgoing connection messages may wait. A session sends at most Hello, GoAway and their answers.
const connMessagesQueued = 8

// connMessagesMax is how many connection messages a peer may send on one connection, because each waits in the mailbox of an actor.
const connMessagesMax = 16

// Connection is one QUIC connection. One goroutine waits for its end, two serve the first stream, and one serves each other stream.
type Connection struct {
	t         *Transport
	Conn      *quic.Conn
	number    uint64
	kind      transport.Kind
	node      uint64
	Dialed    bool
	outgoing  chan []byte
	finishing chan struct{}
	finish    func()
	release   func() // releases the socket that it was dialed from

	tcp          atomic.Pointer[tcpBinding] // nil unless both nodes have TCP
	peerLacksTCP atomic.Bool                // only this node has it

	mu      sync.Mutex
	ended   bool
	readers sync.WaitGroup // the handler is not called after they are done
	writers sync.WaitGroup
	open    int // incoming streams that have not ended
}

func newQUICConn(t *Transport, conn *quic.Conn, kind transport.Kind, node uint64, dialed bool) *Connection {
	c := &Connection{
		release: func() {},
		t:       t, Conn: conn, number: t.sequence.Add(1), kind: kind, node: node, Dialed: dialed,
		outgoing: make(chan []byte, connMessagesQueued), finishing: make(chan struct{}), open: len(kind.Classes()),
	}
	c.finish = sync.OnceFunc(func() { close(c.finishing) })
	return c
}

// ID returns a number that is unique within the transport.
func (c *Connection) ID() uint64 { return c.number }

// Kind returns what the connection is for.
func (c *Connection) Kind() transport.Kind { return c.kind }

// NodeID returns the node id in the peer's certificate.
func (c *Connection) NodeID() uint64 { return c.node }

// RemoteAddr returns the peer's network address.
func (c *Connection) RemoteAddr() string { return c.Conn.RemoteAddr().String() }

// Path returns the measurements of the connection. It makes the connection a transport.Measured.
func (c *Connection) Path() transport.PathStats {
	s := c.Conn.ConnectionStats()
	return transport.PathStats{RTT: s.SmoothedRTT, PacketsSent: s.PacketsSent, PacketsLost: s.PacketsLost}
}

// run starts the first stream and the wait for the end.
func (c *Connection) run() {
	c.spawn(&c.readers, c.serveFirstStream)
	go func() {
		defer c.t.work.Done()
		<-c.Conn.Context().Done()
		c.mu.Lock()
		c.ended = true
		c.mu.Unlock()
		c.readers.Wait()
		c.writers.Wait()
		c.t.Mu.Lock()
		delete(c.t.Conns, c)
		c.t.Mu.Unlock()
		reason := CloseReason(context.Cause(c.Conn.Context()))
		var closed *transport.CloseError
		if errors.As(reason, &closed) && *closed == exitedClose {
			reason = transport.ErrExited
		}
		c.t.handler.Closed(c, reason)
		c.release()
	}()
}

// spawn runs f unless the connection has ended.
func (c *Connection) spawn(group *sync.WaitGroup, f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.ended {
		group.Go(f)
	}
}

// Close ends the connection with a code and a reason, which the peer receives.
func (c *Connection) Close(code transport.Code, reason string) {
	_ = c.Conn.CloseWithError(quic.ApplicationErrorCode(code), reason)
}

func (c *Connection) fail(err error) {
	var stream *quic.StreamError
	if c.Conn.Context().Err() != nil || errors.As(err, &stream) && stream.Remote {
		if c.Conn.Context().Err() == nil {
			c.Close(transport.CodeProtocol, "a stream was reset")
		}
		return
	}
	reason := transport.CloseErrorOf(err)
	c.Close(reason.Code, reason.Reason)
}

// SendConnMessage sends a connection message, such as Hello, on the first stream.
func (c *Connection) SendConnMessage(frame []byte) {
	select {
	case c.outgoing <- frame:
	default:
		c.Close(transport.CodeProtocol, "too many connection messages wait")
	}
}

// serveFirstStream serves the connection's first stream, which the dialer opens.
func (c *Connection) serveFirstStream() {
	ctx := c.Conn.Context()
	var stream *quic.Stream
	var err error
	if c.Dialed {
		stream, err = c.Conn.OpenStreamSync(ctx)
	} else {
		stream, err = c.Conn.AcceptStream(ctx)
	}
	if err != nil {
		return
	}
	stream.SetPriority(0, false)
	c.spawn(&c.writers, func() { c.writeConnMessages(stream) })
	c.read(stream, &transport.Deframer{Limit: transport.ConnMessageMax, In: &connMessageInbox{c: c}})
}

type connMessageInbox struct {
	c    *Connection
	came int
}

func (g *connMessageInbox) Receive(frame []byte) error {
	if g.came++; g.came > connMessagesMax {
		return transport.ProtocolError("more than %d connection messages on one connection", connMessagesMax)
	}
	g.c.t.handler.ConnMessage(g.c, slices.Clone(frame))
	return nil
}

func (c *Connection) writeConnMessages(stream *quic.Stream) {
	for {
		select {
		case frame := <-c.outgoing:
			if _, err := stream.Write(transport.AppendLength(frame)); err != nil {
				return
			}
		case <-c.Conn.Context().Done():
			return
		}
	}
}

// Finish ends the connection after the connection messages that are queued.
func (c *Connection) Finish() { c.finish() }

// Send starts to send the messages of one delivery class from out.
func (c *Connection) Send(class actors.Class, out transport.Outbox) {
	wake := make(chan struct{}, 1)
	out.Bind(func() { notify(wake) })
	if class == actors.Datagram {
		c.spawn(&c.writers, func() { c.writeDatagrams(out, wake) })
		return
	}
	c.spawn(&c.writers, func() { c.writeStream(class, out, wake) })
}

// urgency orders the streams of a connection. The first stream comes first.
func urgency(class actors.Class) int8 {
	switch class {
	case actors.Control:
		return 1
	case actors.Append:
		return 2
	}
	return 3
}

func (c *Connection) writeStream(class actors.Class, out transport.Outbox, wake <-chan struct{}) {
	stream, err := c.Conn.OpenUniStreamSync(c.Conn.Context())
	if err != nil {
		return
	}
	stream.SetPriority(urgency(class), false)
	pace := pacer{rate: c.t.config.BulkRate}
	buf := []byte{byte(class)} // says which stream this is
	var w io.WriteCloser = stream
	var switching *switchingWriter
	var pathChanged <-chan struct{}
	if c.switches(class) {
		if _, err := stream.Write([]byte{byte(class) | switchingFlag}); err != nil {
			return
		}
		switching = newSwitchingWriter(c, class, stream)
		w, pathChanged, buf = switching, switching.changed, nil
	}
	finishing := c.finishing
	for {
		if buf == nil && class == actors.Bulk {
			buf = transport.TakeLarge(transport.BulkFrameMax + transport.LengthBytes)[:0]
		}
		if len(buf) == 0 {
			buf = out.Fill(buf)
			if switching != nil && switching.tcp != nil && class != actors.Bulk {
				buf = gather(buf, out)
			}
		}
		if len(buf) > 0 {
			if class == actors.Bulk && !pace.wait(c.Conn.Context(), len(buf)) {
				return
			}
			if _, err := w.Write(buf); err != nil {
				return
			}
			buf = buf[:0]
			continue
		}
		if cap(buf) > transport.ReadBufferMax { // return large buffers when the stream is idle
			transport.GiveLarge(buf)
			buf = nil
		}
		if finishing == nil {
			_ = w.Close()
			return
		}
		select {
		case <-wake:
		case <-pathChanged:
			if switching.choosePath() != nil {
				return
			}
		case <-finishing:
			finishing = nil
		case <-c.Conn.Context().Done():
			return
		}
	}
}

// switches reports whether the stream of a class is a switching stream.
func (c *Connection) switches(class actors.Class) bool {
	return c.tcp.Load() != nil && mayUseTCP(class)
}

func (c *Connection) writeDatagrams(out transport.Outbox, wake <-chan struct{}) {
	var buf []byte
	for {
		if buf = out.Fill(buf[:0]); len(buf) > 0 {
			if err := c.Conn.SendDatagram(buf); err != nil {
				var tooLarge *quic.DatagramTooLargeError
				if !errors.As(err, &tooLarge) {
					return
				}
				c.t.config.Metrics.UnsentPackets.Add(1)
			}
			continue
		}
		select {
		case <-wake:
		case <-c.Conn.Context().Done():
			return
		}
	}
}

// Receive starts to read the peer's messages. inboxOf returns the receiver of each delivery class.
func (c *Connection) Receive(inboxOf func(actors.Class) transport.Inbox) {
	if c.kind == transport.KindDatagram {
		c.spawn(&c.readers, func() { c.readDatagrams(inboxOf(actors.Datagram)) })
		return
	}
	c.spawn(&c.readers, func() { c.acceptStreams(inboxOf) })
}

func (c *Connection) readDatagrams(in transport.Inbox) {
	allowed := Bucket{Tokens: DatagramBurst, Filled: time.Now()}
	for {
		b, err := c.Conn.ReceiveDatagram(c.Conn.Context())
		if err != nil {
			return
		}
		if !allowed.Take(time.Now()) {
			c.t.config.Metrics.DroppedDatagrams.Add(1)
			continue
		}
		if len(b) > transport.DatagramMax {
			err = &transport.CloseError{Code: transport.CodeFrameTooLarge, Reason: fmt.Sprintf("a datagram of %d bytes: at most %d", len(b), transport.DatagramMax)}
		} else {
			err = in.Receive(b)
		}
		if err != nil {
			c.fail(err)
			return
		}
	}
}

func (c *Connection) acceptStreams(inboxOf func(actors.Class) transport.Inbox) {
	seen := make(map[actors.Class]bool)
	for range c.kind.Classes() {
		stream, err := c.Conn.AcceptUniStream(c.Conn.Context())
		if err != nil {
			return
		}
		var first [1]byte
		_ = stream.SetReadDeadline(time.Now().Add(PartialDeadline))
		if _, err := io.ReadFull(stream, first[:]); err != nil {
			c.fail(transport.ProtocolError("a stream does not say which it is: %v", err))
			return
		}
		class, isSwitching := actors.Class(first[0]&^switchingFlag), first[0]&switchingFlag != 0
		if seen[class] || !slices.Contains(c.kind.Classes(), class) || isSwitching && !c.switches(class) {
			c.fail(transport.ProtocolError("stream of class %s does not belong here", class))
			return
		}
		seen[class] = true
		_ = stream.SetReadDeadline(time.Time{})
		var r deadlineReader = stream
		if isSwitching {
			r = &switchingReader{ctx: c.Conn.Context(), stream: stream, binding: c.tcp.Load(), class: class, spawn: func(f func()) { c.spawn(&c.readers, f) }}
		}
		c.spawn(&c.readers, func() { c.readStream(r, transport.NewDeframer(class, inboxOf(class))) })
	}
}

func (c *Connection) readStream(stream deadlineReader, d *transport.Deframer) {
	if c.read(stream, d) {
		c.streamEnded()
	}
}

type deadlineReader interface {
	io.Reader
	SetReadDeadline(t time.Time) error
}

// read passes a stream to d until it ends, and reports whether the peer ended it in good order.
func (c *Connection) read(stream deadlineReader, d *transport.Deframer) bool {
	defer d.Close()
	var guarded bool
	var guardedFrame uint64
	for {
		n, err := stream.Read(d.Space())
		if n > 0 {
			if err := d.Advance(n); err != nil {
				c.fail(err)
				return false
			}
		}
		partial, frames := d.Partial()
		switch {
		case errors.Is(err, io.EOF) && !partial:
			return true
		case err != nil && partial:
			c.fail(&transport.CloseError{Code: transport.CodeTimeout, Reason: fmt.Sprintf("a frame did not end: %v", err)})
			return false
		case err != nil:
			c.fail(err)
			return false
		case partial && (!guarded || guardedFrame != frames):
			_ = stream.SetReadDeadline(time.Now().Add(PartialDeadline))
			guarded, guardedFrame = true, frames
		case !partial && guarded:
			_ = stream.SetReadDeadline(time.Time{})
			guarded = false
		}
	}
}

func (c *Connection) streamEnded() {
	c.mu.Lock()
	c.open--
	last := c.open == 0
	c.mu.Unlock()
	if last {
		c.t.handler.Drained(c)
	}
}

// pacer limits writes to a rate in bytes per second. 0 means no limit.
type pacer struct {
	rate int
	next time.Time
}

func (p *pacer) wait(ctx context.Context, n int) bool {
	if p.rate <= 0 {
		return true
	}
	now := time.Now()
	if p.next.Before(now) {
		p.next = now
	}
	delay := p.next.Sub(now)
	p.next = p.next.Add(time.Duration(float64(n) / float64(p.rate) * float64(time.Second)))
	return delay <= 0 || realtime.Sleep(ctx, delay)
}

// Datagrams of a peer beyond this rate are dropped, so that a flood doesn't fill the mailboxes of their targets.
const (
	DatagramRate  = 10000 // each second
	DatagramBurst = 2000
)

// Bucket is a token bucket that limits the datagrams of a peer.
type Bucket struct {
	Tokens float64
	Filled time.Time
}

// Take reports whether another datagram is within the rate.
func (b *Bucket) Take(now time.Time) bool {
	b.Tokens = min(DatagramBurst, b.Tokens+now.Sub(b.Filled).Seconds()*DatagramRate)
	b.Filled = now
	if b.Tokens < 1 {
		return false
	}
	b.Tokens--
	return true
}
