package quictransport

import (
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

type rawSocket struct {
	*net.UDPConn
	reader *rawReader
	writer *rawWriter
}

func listenRaw(t *testing.T, ip string) rawSocket {
	t.Helper()
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(ip)})
	if errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT) {
		t.Skipf("this machine has no address %s", ip)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(time.Minute))
	raw, err := conn.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	return rawSocket{conn, newRawReader(raw), newRawWriter(conn, raw)}
}

func (s rawSocket) at(ip string) *net.UDPAddr {
	return &net.UDPAddr{IP: net.ParseIP(ip), Port: s.LocalAddr().(*net.UDPAddr).Port}
}

func TestRawCallsServeBothVersionsOfIP(t *testing.T) {
	for name, c := range map[string]struct{ bound, peer string }{
		"IPv4": {"127.0.0.1", "127.0.0.1"}, "IPv6": {"::1", "::1"}, "both to IPv4": {"", "127.0.0.1"}, "both to IPv6": {"", "::1"},
	} {
		t.Run(name, func(t *testing.T) {
			from, to := listenRaw(t, c.bound), listenRaw(t, c.peer)
			address := to.at(c.peer)
			for _, text := range []string{"question", "answer"} {
				if n, _, err := from.writer.write([]byte(text), nil, address); err != nil || n != len(text) {
					t.Fatalf("wrote %d bytes of the %s: %v", n, text, err)
				}
				got, err := to.reader.read(0)
				if err != nil {
					t.Fatal(err)
				}
				if m := got[0]; string(m.Buffers[0][:m.N]) != text || m.Addr.String() != from.at(c.peer).String() {
					t.Fatalf("got %q from %v, want %q from %v", m.Buffers[0][:m.N], m.Addr, text, from.at(c.peer))
				}
				from, to, address = to, from, got[0].Addr.(*net.UDPAddr)
			}
		})
	}
}

func TestRawReaderNamesTheZone(t *testing.T) {
	got := newRawReader(nil).decode(socketAddress{family: syscall.AF_INET6, port: [2]byte{1, 2}, ip6: [16]byte{0xfe, 0x80, 15: 1}, scope: 1})
	if got.String() != "[fe80::1%lo]:258" {
		t.Errorf("the address is %v", got)
	}
}

func TestRawCallsFailLikeOrdinaryOnes(t *testing.T) {
	s := listenRaw(t, "127.0.0.1")
	for _, to := range []*net.UDPAddr{s.at("127.0.0.1"), s.at("::1"), nil} {
		_, _, want := s.WriteMsgUDP(make([]byte, 1<<16), nil, to)
		if _, _, err := s.writer.write(make([]byte, 1<<16), nil, to); err == nil || err.Error() != want.Error() {
			t.Errorf("a write to %v fails with %v, want %v", to, err, want)
		}
	}
	s.SetReadDeadline(time.Now().Add(time.Millisecond))
	if _, err := s.reader.read(0); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a read past its deadline: %v", err)
	}
	s.SetReadDeadline(time.Time{})
	go s.Close()
	if _, err := s.reader.read(0); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a read while the socket is closed: %v", err)
	}
	if _, _, err := s.writer.write([]byte("late"), nil, s.at("127.0.0.1")); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a write to a closed socket: %v", err)
	}
}
