package remote

import (
	"net"
	"syscall"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"
)

// Without checksums, the kernel refuses segmented sends with EINVAL.
func withoutChecksums(c *Config) {
	c.listen = func(address *net.UDPAddr) (net.PacketConn, error) {
		socket, err := net.ListenUDP("udp", address)
		if err != nil {
			return nil, err
		}
		raw, _ := socket.SyscallConn()
		_ = raw.Control(func(fd uintptr) { err = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_NO_CHECK, 1) })
		return socket, err
	}
}

func TestRefusedSegmentsAreSentOneByOne(t *testing.T) {
	const size = 1 << 20
	a, b := startNode(t, 1, withoutChecksums), startNode(t, 2, withoutChecksums)
	got := b.inboxOf(t, "x")
	a.Root.Send(b.pid("x"), wrapperspb.Bytes(make([]byte, size)))
	if n := len(next(t, got).(*wrapperspb.BytesValue).Value); n != size {
		t.Errorf("%d of %d bytes have arrived", n, size)
	}
}
