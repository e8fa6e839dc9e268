package otheruser

import (
	"context"
	"net"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// Nobody is the id of the user "nobody".
const Nobody = 65534

// Dialer returns a function that opens sockets which belong to a user. The host of the address must be an IP address.
// It skips the test unless the process may act as that user.
func Dialer(t testing.TB, user int) func(ctx context.Context, network, address string) (net.Conn, error) {
	t.Helper()
	if unix.Geteuid() != 0 || !as(user, func() {}) {
		t.Skipf("only root can act as user %d", user)
	}
	return func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		as(user, func() { conn, err = new(net.Dialer).DialContext(ctx, network, address) })
		return conn, err
	}
}

// as changes the user that owns new files and sockets, for this thread only. It reports whether that has worked.
func as(user int, do func()) bool {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	before, _ := unix.SetfsuidRetUid(user) // the call reports no errors
	do()
	during, _ := unix.SetfsuidRetUid(before)
	return during == user
}
