//go:build linux || darwin

package quictransport

import "golang.org/x/sys/unix"

// limitUnsent applies unsentBytesMax to a socket. If the system refuses, unackedBytesMax still bounds what waits there.
func limitUnsent(socket uintptr) {
	_ = unix.SetsockoptInt(int(socket), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentBytesMax) //nolint:gosec // a file descriptor
}
