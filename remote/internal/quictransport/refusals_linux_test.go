package quictransport

import (
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/net/ipv4"

	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

func listenLoopback(t *testing.T) *groConn {
	t.Helper()
	packets, err := listenUDP(&net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = packets.Close() })
	c, ok := packets.(*groConn)
	if !ok {
		t.Skip("this kernel puts no packets together")
	}
	return c
}

// Packets to a closed port are reported, and disturb neither reading nor sending to others.
func TestRefusedPacketsAreReported(t *testing.T) {
	c, other, closed := listenLoopback(t), listenLoopback(t), listenLoopback(t)
	refused := make(chan netip.AddrPort, 1000)
	c.OnRefused(func(a netip.AddrPort) { refused <- a })
	gone := closed.LocalAddr().(*net.UDPAddr)
	_ = closed.Close()
	read := make(chan string, 1000)
	go func() {
		out := []ipv4.Message{{Buffers: [][]byte{make([]byte, 100)}, OOB: make([]byte, groControl)}}
		for {
			if _, err := c.ReadBatch(out, 0); err != nil {
				close(read)
				return
			}
			read <- string(out[0].Buffers[0][:out[0].N])
		}
	}()
	own, to := c.LocalAddr().(*net.UDPAddr), other.LocalAddr().(*net.UDPAddr)
	for range 100 {
		for _, address := range []*net.UDPAddr{gone, to} {
			if _, _, err := c.WriteMsgUDP([]byte("x"), nil, address); err != nil {
				t.Fatalf("sending to %v: %v", address, err)
			}
		}
		if _, _, err := other.WriteMsgUDP([]byte("hello"), nil, own); err != nil {
			t.Fatal(err)
		}
		if got := <-read; got != "hello" {
			t.Fatalf("read %q", got)
		}
	}
	if got := <-refused; got != gone.AddrPort() {
		t.Errorf("%v was reported, want %v", got, gone)
	}
	if !refuses(t.Context(), own, gone.AddrPort()) {
		t.Error("a closed port accepts packets")
	}
	if refuses(t.Context(), own, to.AddrPort()) {
		t.Error("an open port refuses packets")
	}
	_ = c.Close()
	if _, open := <-read; open {
		t.Error("reading did not end with the socket")
	}
}

// A node whose peers are all down receives nothing but refusals, for any length of time.
func TestReadingOutlastsAnyNumberOfRefusals(t *testing.T) {
	c, closed := listenLoopback(t), listenLoopback(t)
	refused, ended := make(chan netip.AddrPort, 1000), make(chan error, 1)
	c.OnRefused(func(a netip.AddrPort) { refused <- a })
	_ = closed.Close()
	go func() {
		_, err := c.ReadBatch([]ipv4.Message{{Buffers: [][]byte{make([]byte, 100)}}}, 0)
		ended <- err
	}()
	for i := range 300 {
		if _, _, err := c.WriteMsgUDP([]byte("x"), nil, closed.LocalAddr().(*net.UDPAddr)); err != nil {
			t.Fatal(err)
		}
		select {
		case <-refused:
		case err := <-ended:
			t.Fatalf("reading has ended after %d refusals: %v", i, err)
		}
	}
	if _, _, err := c.WriteMsgUDP([]byte("hello"), nil, c.LocalAddr().(*net.UDPAddr)); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err != nil {
		t.Errorf("the first packet after the refusals can't be read: %v", err)
	}
}

// A connection from a fresh socket ends as soon as one from the main socket when the peer's process exits.
func TestExitIsNoticedOnFreshSockets(t *testing.T) {
	listenLoopback(t) // skips the test where the kernel reports nothing
	ca, err := certs.NewCA("test", time.Now(), 0)
	if err != nil {
		t.Fatal(err)
	}
	a, ended, _ := listen(t, ca, 1)
	b, _, address := listen(t, ca, 2)
	a.(*Transport).DialFresh(1, transport.KindMain, address, 2)
	c := <-ended.dialed
	_ = b.(*Transport).main.packets.Close()
	c.SendConnMessage([]byte("a packet that is refused"))
	if err := <-ended.closed; !errors.Is(err, transport.ErrExited) {
		t.Errorf("the connection ended with %v, want %v", err, transport.ErrExited)
	}
}

// A connection whose handshake ends while the node stops is closed, although its peer's process has exited.
func TestLateConnectionToAnExitedPeerIsClosed(t *testing.T) {
	listenLoopback(t) // skips the test where the kernel reports nothing
	ca, err := certs.NewCA("test", time.Now(), 0)
	if err != nil {
		t.Fatal(err)
	}
	a, ended, _ := listen(t, ca, 1)
	b, _, address := listen(t, ca, 2)
	a.Dial(1, transport.KindMain, address, 2)
	late := (<-ended.dialed).(*Connection).Conn
	gone := b.(*Transport).main.packets.LocalAddr().(*net.UDPAddr)
	_ = b.(*Transport).main.packets.Close()

	own := a.(*Transport)
	flood, stop := make(chan struct{}), make(chan struct{})
	go func() { // so that an error is pending whenever the connection sends
		defer close(flood)
		for {
			select {
			case <-stop:
				return
			default:
				_, _, _ = own.main.packets.(*groConn).UDPConn.WriteMsgUDP([]byte("x"), nil, gone)
			}
		}
	}()
	own.Mu.Lock()
	own.closed = true
	own.Mu.Unlock()
	if own.adopt(late, true) != nil {
		t.Error("a transport that is closed has a new connection")
	}
	close(stop)
	<-flood
	own.Mu.Lock()
	own.closed = false // the end of the test closes it
	own.Mu.Unlock()
}
