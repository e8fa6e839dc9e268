package quictransport

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// TCPRetries are the pauses between attempts to use TCP. They begin again after a connection has lasted for the longest of them.
var TCPRetries = backoff.Policy{Min: time.Second, Max: 30 * time.Second}

const (
	// tcpPieceBytes is the most that is encrypted and written at once. With the overhead of TLS it fits into a pooled buffer of 256 KiB.
	tcpPieceBytes = 240 << 10
	// fullFillBytes is what an outbox hands out at once if more frames wait. gatherBytes is the size at which gather stops, which leaves
	// room for one more fill within tcpPieceBytes.
	fullFillBytes, gatherBytes = 32 << 10, 160 << 10
	// lastAcksWait is how long a stream that ends waits for TCP. It leaves QUIC time for the rest before the session stops waiting.
	lastAcksWait = time.Second
	// recordHeadBytes is how much data is copied behind its record, so that the record doesn't get a packet of its own.
	recordHeadBytes = 1 << 10
)

// switchingWriter is the sending end of a switching stream. Only the stream's goroutine calls its methods, and so decides alone which way
// each byte takes. Another goroutine dials and reads the acknowledgements, so no message ever waits for a dial.
type switchingWriter struct {
	c      *Connection
	class  actors.Class
	stream io.WriteCloser
	tcp    *tcpSender // nil while the bytes take QUIC
	head   []byte

	// stopDialing is nil before the first write. Many connections never use some of their streams, and then need no handshake for them.
	stopDialing context.CancelFunc
	dialed      atomic.Pointer[tcpSender]
	changed     chan struct{} // asks for a call of choosePath
}

func newSwitchingWriter(c *Connection, class actors.Class, stream io.WriteCloser) *switchingWriter {
	return &switchingWriter{c: c, class: class, stream: stream, changed: make(chan struct{}, 1)}
}

// Write fails only if the QUIC stream does.
func (w *switchingWriter) Write(p []byte) (int, error) {
	if w.stopDialing == nil {
		ctx, cancel := context.WithCancel(w.c.Conn.Context())
		w.stopDialing = cancel
		w.c.spawn(&w.c.writers, func() { w.keepDialing(ctx) })
	}
	for rest := p; len(rest) > 0; {
		if err := w.choosePath(); err != nil {
			return 0, err
		}
		if w.tcp == nil {
			return len(p), w.writeData(rest)
		}
		n := w.tcp.awaitRoom(len(rest))
		w.tcp.send(rest[:n])
		rest = rest[n:]
	}
	return len(p), nil
}

// gather appends further frames to a full buffer, so that a backlog takes fewer writes to TCP. It never waits for frames, so it delays
// none. It is not for the class Bulk, whose limit paces each write and would then allow larger bursts.
func gather(buf []byte, out transport.Outbox) []byte {
	for before := 0; len(buf)-before >= fullFillBytes && len(buf) < gatherBytes; {
		before = len(buf)
		buf = out.Fill(transport.Grow(buf, tcpPieceBytes-len(buf)))
	}
	return buf
}

// choosePath leaves a TCP connection that has failed, and takes one that is ready.
func (w *switchingWriter) choosePath() error {
	// A connection is dialed only after the one before it has failed, so in this order next never replaces one that is in use.
	next := w.dialed.Swap(nil)
	if w.tcp != nil && w.tcp.hasFailed() {
		if err := w.returnToQUIC(); err != nil {
			return err
		}
	}
	if next == nil || next.hasFailed() {
		return nil
	}
	w.tcp = next
	next.expectAck()
	return w.writeRecord(record{recordToTCP, next.attempt}, nil)
}

// returnToQUIC writes even if nothing has to be sent again. If TCP has ended because the peer was killed, its machine refuses that packet,
// and the QUIC connection ends at once.
func (w *switchingWriter) returnToQUIC() error {
	acked, unacked := w.tcp.takeUnacked()
	defer unacked.drop(unacked.size)
	w.tcp = nil
	if err := w.writeRecord(record{recordToQUIC, acked}, nil); err != nil {
		return err
	}
	for piece := range unacked.pieces() {
		if err := w.writeData(piece); err != nil {
			return err
		}
	}
	return nil
}

func (w *switchingWriter) writeData(p []byte) error {
	head := min(len(p), recordHeadBytes)
	if err := w.writeRecord(record{recordData, uint64(len(p))}, p[:head]); err != nil || head == len(p) {
		return err
	}
	_, err := w.stream.Write(p[head:])
	return err
}

func (w *switchingWriter) writeRecord(r record, data []byte) error {
	w.head = append(r.appendTo(w.head[:0]), data...)
	_, err := w.stream.Write(w.head)
	return err
}

// Close ends the stream in good order. Sending the last bytes again is quicker than waiting for their delayed acknowledgement.
func (w *switchingWriter) Close() error {
	if w.tcp != nil {
		ctx, cancel := context.WithTimeout(w.tcp.ctx, lastAcksWait)
		w.tcp.awaitAcks(ctx, ackBytes(w.class))
		cancel()
	}
	if w.stopDialing != nil {
		w.stopDialing()
	}
	if w.tcp != nil {
		if err := w.returnToQUIC(); err != nil {
			return err
		}
	}
	return w.stream.Close()
}

// keepDialing provides the stream with one TCP connection after the other, until ctx ends.
func (w *switchingWriter) keepDialing(ctx context.Context) {
	var pause time.Duration
	for attempt := uint64(1); ; attempt++ {
		began := time.Now()
		err := w.useTCP(ctx, attempt)
		if ctx.Err() != nil {
			return
		}
		w.c.tcp.Load().record(w.class, err)
		notify(w.changed)
		if time.Since(began) >= TCPRetries.Max {
			pause = 0
		}
		pause = TCPRetries.After(pause)
		heard := w.c.Conn.ConnectionStats().BytesReceived
		if !realtime.Sleep(ctx, pause) {
			return
		}
		// TCP also fails when the peer stops or the whole link is cut, so it gets the blame only if QUIC still works.
		if w.c.Conn.ConnectionStats().BytesReceived > heard {
			w.c.t.config.TCP.OnFailure(w.c.node, err)
		}
	}
}

// useTCP dials, hands the connection to the stream's goroutine, and returns why it has failed.
func (w *switchingWriter) useTCP(ctx context.Context, attempt uint64) error {
	binding := w.c.tcp.Load()
	conn, err := w.c.dialTCP(ctx, tcpRequest{token: binding.token, class: w.class, attempt: attempt})
	if err != nil {
		return err
	}
	silence := func() time.Duration { return TCPSilence + silentRoundTrips*w.c.Path().RTT }
	window := newTCPWindow(w.class, w.c.Conn.ConnectionStats().MinRTT, time.Now())
	sender := newTCPSender(ctx, conn, attempt, window, silence)
	w.dialed.Store(sender)
	binding.record(w.class, nil)
	notify(w.changed)
	return sender.readAcks()
}
