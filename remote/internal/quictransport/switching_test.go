package quictransport

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// tcpPair returns the ends of a connection in memory. A write returns when it has been read.
func tcpPair(t *testing.T) (dialer, acceptor *tcpConn) {
	near, far := net.Pipe()
	dialer = newTCPConn(near, tls.Client, &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13})
	acceptor = newTCPConn(far, tls.Server, &tls.Config{
		Certificates: []tls.Certificate{*must(newTestCA().IssueNode(1, time.Now(), 0))}, SessionTicketsDisabled: true, MinVersion: tls.VersionTLS13,
	})
	var handshakes sync.WaitGroup
	for _, c := range []*tcpConn{dialer, acceptor} {
		t.Cleanup(c.close)
		handshakes.Go(func() {
			if err := c.tls.Handshake(); err != nil {
				t.Error(err)
			}
			c.establish(0)
		})
	}
	handshakes.Wait()
	return dialer, acceptor
}

type withoutDeadline struct{ io.Reader }

func (withoutDeadline) SetReadDeadline(time.Time) error { return nil }

func newTestReader(ctx context.Context, stream io.Reader, offered *tcpConn) *switchingReader {
	binding := &tcpBinding{}
	binding.streams[actors.Default] = tcpStream{attempt: 1, offered: offered}
	return &switchingReader{ctx: ctx, stream: withoutDeadline{stream}, binding: binding, spawn: func(f func()) { go f() }}
}

func data(text string) []byte {
	return append(record{recordData, uint64(len(text))}.appendTo(nil), text...)
}

// This is the example in switching.go, with each possible acknowledgement.
func TestBytesThatComeAgainAreSkipped(t *testing.T) {
	for acked := range uint64(5) {
		dialer, acceptor := tcpPair(t)
		stream, quic := io.Pipe()
		go func() {
			_, _ = quic.Write(record{recordToTCP, 1}.appendTo(data("ab")))
			_ = dialer.write([]byte("cde"))
			_, _ = quic.Write(slices.Concat(record{recordToQUIC, acked}.appendTo(nil), data("cdefg"[acked:acked+1]), data("cdefgh"[acked+1:])))
			_ = quic.Close()
		}()
		got, err := io.ReadAll(newTestReader(t.Context(), stream, acceptor))
		_ = stream.Close()
		if acked > 3 && err == nil {
			t.Errorf("the stream went on after a gap: %q", got)
		}
		if acked <= 3 && (err != nil || string(got) != "abcdefgh") {
			t.Errorf("got %q, %v after %d acknowledged bytes", got, err, acked)
		}
	}
}

func TestNothingIsReadFromTCPAfterQUICHasEnded(t *testing.T) {
	dialer, acceptor := tcpPair(t)
	go func() { _ = dialer.write([]byte("ab")) }()
	ctx, end := context.WithCancel(t.Context())
	r := newTestReader(ctx, bytes.NewReader(record{recordToTCP, 1}.appendTo(nil)), acceptor)
	r.spawn = func(func()) {}
	must(r.Read(make([]byte, 1))) // TLS now holds the other byte
	end()
	if n, err := r.Read(make([]byte, 1)); n > 0 || !errors.Is(err, context.Canceled) {
		t.Errorf("got %d bytes and %v", n, err)
	}
}

func TestSenderKeepsWhatIsNotAcknowledged(t *testing.T) {
	dialer, acceptor := tcpPair(t)
	go func() { _, _ = io.Copy(io.Discard, acceptor.tls) }()
	s := newTCPSender(t.Context(), dialer, 1, newTCPWindow(actors.Default, 0, time.Now()), func() time.Duration { return time.Hour })
	s.send([]byte("abcdef"))
	if err := s.onAck(2); err != nil {
		t.Fatal(err)
	}
	for _, count := range []uint64{0, 1, 7, 1 << 63} {
		if s.onAck(count) == nil {
			t.Errorf("%d bytes were acknowledged after 2 of 6", count)
		}
	}
	dialer.close()
	s.send([]byte("g"))
	acked, unacked := s.takeUnacked()
	if rest := bytes.Join(slices.Collect(unacked.pieces()), nil); !s.hasFailed() || acked != 2 || string(rest) != "cdefg" {
		t.Errorf("%d bytes are acknowledged, and %q are left", acked, rest)
	}
}

func TestCorruptAcknowledgementEndsAConnectionThatTakesNoWrites(t *testing.T) {
	dialer, acceptor := tcpPair(t)
	s := newTCPSender(t.Context(), dialer, 1, newTCPWindow(actors.Default, 0, time.Now()), func() time.Duration { return time.Hour })
	failure := make(chan error)
	go func() { failure <- s.readAcks() }()
	must(acceptor.socket.Conn.Write([]byte("no record")))
	if await(t, failure) == nil || !s.hasFailed() {
		t.Error("the connection is still in use")
	}
}

func TestByteQueue(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	numbers := rand.New(random)
	var q byteQueue
	var want []byte
	for range 500 {
		size := numbers.IntN(4)*blockBytes/2 + numbers.IntN(3)
		if numbers.IntN(2) == 0 {
			p := make([]byte, size)
			_, _ = random.Read(p)
			q.append(p)
			want = append(want, p...)
		} else {
			size = min(size, len(want))
			q.drop(size)
			want = want[size:]
		}
		if got := bytes.Join(slices.Collect(q.pieces()), nil); !bytes.Equal(got, want) || len(want) == 0 && len(q.blocks) > 0 {
			t.Fatalf("%d bytes in %d blocks differ from the %d that are due", len(got), len(q.blocks), len(want))
		}
	}
}

// The result doesn't depend on how the bytes arrive, and a stream ends in good order only between records.
func FuzzSwitchingStream(f *testing.F) {
	f.Add(slices.Concat(data("ab"), record{recordToTCP, 1}.appendTo(nil), record{recordToQUIC, 0}.appendTo(nil), data("c")))
	f.Add(record{recordData, 1 << 63}.appendTo(nil))
	f.Add(record{recordToTCP, 1}.appendTo(nil))
	f.Add(data("abc")[:10])
	f.Add(data(""))
	f.Fuzz(func(t *testing.T, b []byte) {
		whole, err := io.ReadAll(newTestReader(t.Context(), iotest.DataErrReader(bytes.NewReader(b)), nil))
		single, singleErr := io.ReadAll(newTestReader(t.Context(), iotest.OneByteReader(bytes.NewReader(b)), nil))
		if !bytes.Equal(whole, single) || (err == nil) != (singleErr == nil) {
			t.Fatalf("got %q, %v at once, and %q, %v byte by byte", whole, err, single, singleErr)
		}
		if _, isRefused := errors.AsType[*transport.CloseError](err); err != nil && !isRefused && !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatalf("it failed with %v", err)
		}
		if err == nil && (len(b)-len(whole))%recordBytes != 0 {
			t.Fatalf("%d bytes with %d of data ended in good order", len(b), len(whole))
		}
	})
}
