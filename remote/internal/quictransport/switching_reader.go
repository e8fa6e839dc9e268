package quictransport

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// switchingReader is the receiving end of a switching stream. It returns the stream's bytes, whichever way they came.
type switchingReader struct {
	ctx     context.Context // of the QUIC connection
	stream  deadlineReader
	binding *tcpBinding
	class   actors.Class
	spawn   func(func())

	left uint64       // bytes of the current data record
	skip uint64       // bytes that come again, although TCP has delivered them
	tcp  *tcpReceiver // nil while the bytes take QUIC
}

// SetReadDeadline also covers TCP, because a read of the QUIC stream is under way meanwhile, and its error closes the TCP connection.
func (r *switchingReader) SetReadDeadline(t time.Time) error { return r.stream.SetReadDeadline(t) }

func (r *switchingReader) Read(p []byte) (n int, err error) {
	for n == 0 && err == nil {
		switch {
		case r.tcp != nil:
			n, err = r.readTCP(p)
		case r.left > 0:
			n, err = r.readData(p)
		default:
			err = r.nextRecord()
		}
	}
	return n, err
}

func (r *switchingReader) nextRecord() error {
	next, err := readRecord(r.stream)
	switch {
	case errors.Is(err, io.EOF) && r.skip > 0:
		return io.ErrUnexpectedEOF
	case err != nil:
		return err
	case next.kind == recordData && next.value > 0:
		r.left = next.value
	case next.kind == recordToTCP && r.skip == 0:
		r.switchToTCP(next.value)
	default:
		return transport.ProtocolError("a record of kind %d and value %d doesn't belong here", next.kind, next.value)
	}
	return nil
}

func (r *switchingReader) readData(p []byte) (int, error) {
	n, err := r.stream.Read(p[:min(uint64(len(p)), r.left)])
	read := uint64(n) //nolint:gosec // not negative
	r.left -= read
	if repeated := min(read, r.skip); repeated > 0 {
		r.skip -= repeated
		n = copy(p, p[repeated:n])
	}
	if errors.Is(err, io.EOF) && r.left+r.skip > 0 {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

func (r *switchingReader) switchToTCP(attempt uint64) {
	tcp := &tcpReceiver{
		conn: r.binding.takeOffer(r.class, attempt), class: r.class,
		ackSoon: make(chan struct{}, 1), ackNow: make(chan struct{}, 1), ended: make(chan error, 1),
	}
	r.tcp = tcp
	ctx, cancel := context.WithCancel(r.ctx)
	if tcp.conn != nil {
		context.AfterFunc(ctx, tcp.conn.close)
		r.spawn(func() { tcp.writeAcks(ctx) })
	}
	r.spawn(func() {
		defer cancel()
		tcp.ended <- tcp.awaitReturn(r.stream)
	})
}

// readTCP leaves it to the sender to end the use of TCP, however the connection has failed.
func (r *switchingReader) readTCP(p []byte) (int, error) {
	n := r.tcp.read(p)
	if r.ctx.Err() != nil {
		return 0, context.Cause(r.ctx) // nothing is delivered after the QUIC connection, such as from a node that was just blocked
	}
	if n > 0 {
		return n, nil
	}
	select {
	case err := <-r.tcp.ended:
		if err != nil {
			return 0, err
		}
	case <-r.ctx.Done():
		return 0, context.Cause(r.ctx)
	}
	received := r.tcp.received.Load()
	if r.tcp.resumesAt > received {
		return 0, transport.ProtocolError("the stream goes on after %d bytes from TCP, but only %d have come", r.tcp.resumesAt, received)
	}
	r.skip = received - r.tcp.resumesAt
	r.tcp = nil
	return 0, nil
}

// tcpReceiver reads one TCP connection, and acknowledges what it has read.
type tcpReceiver struct {
	conn            *tcpConn // nil if the sender had given it up before its announcement arrived
	class           actors.Class
	received, acked atomic.Uint64
	ackSoon, ackNow chan struct{}

	ended     chan error // gets the result of awaitReturn
	resumesAt uint64     // valid after that
}

// read returns 0 once the connection has ended.
func (t *tcpReceiver) read(p []byte) int {
	if t.conn == nil {
		return 0
	}
	n, _ := t.conn.tls.Read(p) // TLS repeats an error at the next read
	if n == 0 {
		t.conn.close()
		return 0
	}
	acked := t.acked.Load()
	if t.received.Add(uint64(n))-acked >= uint64(ackBytes(t.class)) { //nolint:gosec // not negative
		notify(t.ackNow)
	}
	notify(t.ackSoon)
	return n
}

func (t *tcpReceiver) writeAcks(ctx context.Context) {
	timer := time.NewTimer(ackRepeat)
	defer timer.Stop()
	wait := func(limit time.Duration, wake <-chan struct{}) {
		timer.Reset(limit)
		select {
		case <-wake:
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	var b [8]byte
	for ctx.Err() == nil {
		wait(ackRepeat-ackDelay, t.ackSoon)
		wait(ackDelay, t.ackNow)
		count := t.received.Load()
		t.acked.Store(count)
		binary.BigEndian.PutUint64(b[:], count)
		if t.conn.write(b[:]) != nil {
			return
		}
	}
}

// awaitReturn reads the record with which the sender returns to QUIC.
func (t *tcpReceiver) awaitReturn(stream io.Reader) error {
	next, err := readRecord(stream)
	switch {
	case errors.Is(err, io.EOF):
		return io.ErrUnexpectedEOF
	case err != nil:
		return err
	case next.kind != recordToQUIC:
		return transport.ProtocolError("a record of kind %d comes while the stream is on TCP", next.kind)
	}
	t.resumesAt = next.value
	return nil
}
