package quictransport

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestKernelHoldsFewUnsentBytes(t *testing.T) {
	listener := must(listenTCP(netip.MustParseAddrPort("127.0.0.1:0"))) // it reads nothing
	defer func() { _ = listener.Close() }()
	conn := must(dialTCP(t.Context(), netip.IPv4Unspecified(), listener.Addr().(*net.TCPAddr).AddrPort())).(*net.TCPConn)
	defer func() { _ = conn.Close() }()
	_ = conn.SetWriteDeadline(time.Now().Add(200 * time.Millisecond))
	if _, err := conn.Write(make([]byte, 16<<20)); err == nil {
		t.Fatal("the kernel took everything")
	}
	_ = must(conn.SyscallConn()).Control(func(socket uintptr) {
		// The kernel checks the limit before each segment of up to 64 KiB.
		if unsent := must(unix.IoctlGetInt(int(socket), unix.SIOCOUTQNSD)); unsent > unsentBytesMax+64<<10 {
			t.Errorf("%d bytes wait in the kernel", unsent)
		}
	})
}
