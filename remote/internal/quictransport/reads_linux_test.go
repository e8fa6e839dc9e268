package quictransport

import (
	"net"
	"syscall"
	"testing"

	"golang.org/x/net/ipv4"

	"github.com/hupe1980/rivven-cluster/actors"
)

// A plain socket that asks for reports gets a refused packet as the error of its next read, as sockets do on Windows.
func TestPlainSocketReadsOnAfterARefusedPacket(t *testing.T) {
	for name, read := range map[string]func(net.PacketConn, []byte) (int, error){
		"ReadFrom": func(c net.PacketConn, b []byte) (int, error) {
			n, _, err := c.ReadFrom(b)
			return n, err
		},
		"ReadBatch": func(c net.PacketConn, b []byte) (int, error) {
			batch, own := c.(interface {
				ReadBatch([]ipv4.Message, int) (int, error)
			})
			if !own { // as quic-go does
				batch = ipv4.NewPacketConn(c)
			}
			out := []ipv4.Message{{Buffers: [][]byte{b}}}
			_, err := batch.ReadBatch(out, 0)
			return out[0].N, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			plain, other, closed := listenLoopback(t).UDPConn, listenLoopback(t), listenLoopback(t)
			_ = closed.Close()
			var reported []error
			c := tolerateLosses(plain, actors.NoMetrics.Counter("", ""), func(err error) {
				reported = append(reported, err)
				_, _ = other.WriteTo([]byte("hello"), plain.LocalAddr())
			})
			if _, err := c.WriteTo([]byte("x"), closed.LocalAddr()); err != nil {
				t.Fatal(err)
			}
			b := make([]byte, 100)
			if n, err := read(c, b); err != nil || string(b[:n]) != "hello" || len(reported) != 1 {
				t.Fatalf("read %q, %v after the errors %v, want one %v", b[:n], err, reported, syscall.ECONNREFUSED)
			}
		})
	}
}
