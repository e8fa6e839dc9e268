package quictransport

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"sync"
	"time"
)

// tcpSender writes to one TCP connection, and keeps each byte until the peer has acknowledged it.
type tcpSender struct {
	conn    *tcpConn
	attempt uint64
	silence func() time.Duration // how long the next acknowledgement may take
	ctx     context.Context      // ends when the connection has failed
	fail    context.CancelCauseFunc
	gotAck  chan struct{}

	mu      sync.Mutex
	acked   uint64
	unacked byteQueue
	window  tcpWindow
}

func newTCPSender(ctx context.Context, conn *tcpConn, attempt uint64, window tcpWindow, silence func() time.Duration) *tcpSender {
	s := &tcpSender{conn: conn, attempt: attempt, window: window, silence: silence, gotAck: make(chan struct{}, 1)}
	s.ctx, s.fail = context.WithCancelCause(ctx)
	context.AfterFunc(s.ctx, conn.close)
	return s
}

func (s *tcpSender) hasFailed() bool { return s.ctx.Err() != nil }

// expectAck sets the time by which the peer must show that the connection works.
func (s *tcpSender) expectAck() { _ = s.conn.tls.SetReadDeadline(time.Now().Add(s.silence())) }

// send keeps p even if it can't be written, so that takeUnacked returns it.
func (s *tcpSender) send(p []byte) {
	s.mu.Lock()
	s.unacked.append(p)
	s.mu.Unlock()
	if err := s.conn.write(p); err != nil {
		s.fail(err)
	}
}

// awaitRoom waits until the window has room, or the connection has failed. It returns how many of n bytes may be sent.
func (s *tcpSender) awaitRoom(n int) int {
	s.mu.Lock()
	window := s.window.size
	s.mu.Unlock()
	n = min(n, tcpPieceBytes, window/2)
	s.awaitAcks(s.ctx, window-n)
	return n
}

// awaitAcks waits until at most limit bytes are unacknowledged, or ctx ends.
func (s *tcpSender) awaitAcks(ctx context.Context, limit int) {
	for {
		s.mu.Lock()
		size := s.unacked.size
		s.mu.Unlock()
		if size <= limit {
			return
		}
		select {
		case <-s.gotAck:
		case <-ctx.Done():
			return
		}
	}
}

// takeUnacked returns how many bytes were acknowledged, and all later ones.
func (s *tcpSender) takeUnacked() (uint64, *byteQueue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	unacked := s.unacked
	s.unacked = byteQueue{}
	return s.acked, &unacked
}

// readAcks returns when the connection has failed, with the reason.
func (s *tcpSender) readAcks() error {
	var b [8]byte
	for {
		_, err := io.ReadFull(s.conn.tls, b[:])
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = fmt.Errorf("%s has acknowledged nothing for %v", s.conn.tls.RemoteAddr(), s.silence().Round(100*time.Millisecond))
		}
		if err == nil {
			err = s.onAck(binary.BigEndian.Uint64(b[:]))
		}
		if err != nil {
			s.fail(err)
			return context.Cause(s.ctx)
		}
	}
}

func (s *tcpSender) onAck(count uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sent := s.acked + uint64(s.unacked.size); count < s.acked || count > sent { //nolint:gosec // not negative
		return fmt.Errorf("the peer acknowledges %d of %d bytes, after %d", count, sent, s.acked)
	}
	if count == s.acked && s.unacked.size > 0 {
		return nil // the way back works, but that says nothing about these bytes
	}
	s.unacked.drop(int(count - s.acked)) //nolint:gosec // at most its size
	s.acked = count
	s.window.onAck(count, time.Now())
	notify(s.gotAck)
	s.expectAck()
	return nil
}

const blockBytes = 32 << 10

type block [blockBytes]byte

var blockPool = sync.Pool{New: func() any { return new(block) }}

// byteQueue is a queue of bytes in pooled blocks. It holds no block while it is empty.
type byteQueue struct {
	blocks []*block
	start  int // in the first block
	size   int
}

func (q *byteQueue) append(p []byte) {
	for len(p) > 0 {
		end := q.start + q.size
		if end == len(q.blocks)*blockBytes {
			q.blocks = append(q.blocks, blockPool.Get().(*block))
		}
		n := copy(q.blocks[end/blockBytes][end%blockBytes:], p)
		q.size += n
		p = p[n:]
	}
}

// drop removes the first n bytes.
func (q *byteQueue) drop(n int) {
	q.size -= n
	unused := (q.start + n) / blockBytes
	q.start = (q.start + n) % blockBytes
	if q.size == 0 {
		unused, q.start = len(q.blocks), 0
	}
	for _, b := range q.blocks[:unused] {
		blockPool.Put(b)
	}
	kept := copy(q.blocks, q.blocks[unused:])
	clear(q.blocks[kept:])
	q.blocks = q.blocks[:kept]
}

// pieces returns the content in order.
func (q *byteQueue) pieces() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		start, left := q.start, q.size
		for _, b := range q.blocks {
			piece := b[start:min(blockBytes, start+left)]
			if !yield(piece) {
				return
			}
			start, left = 0, left-len(piece)
		}
	}
}
