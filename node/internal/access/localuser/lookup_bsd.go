//go:build darwin || freebsd

package localuser

import (
	"errors"
	"fmt"
	"net/netip"
	"runtime"

	"golang.org/x/sys/unix"
)

var lookups = []lookup{scanConnections}

// tableAttempts is how often the table is read, because it may grow between asking for its size and for its content.
const tableAttempts = 4

func scanConnections(own, peer netip.AddrPort) (User, error) {
	name, find := "net.inet.tcp.pcblist", findInFreeBSD
	if runtime.GOOS == "darwin" {
		name, find = "net.inet.tcp.pcblist_n", findInDarwin
	}
	table, err := unix.SysctlRaw(name)
	for attempt := 1; attempt < tableAttempts && errors.Is(err, unix.ENOMEM); attempt++ {
		table, err = unix.SysctlRaw(name)
	}
	if err != nil {
		return User{}, fmt.Errorf("read %s: %w", name, err)
	}
	id, err := find(table, own, peer)
	if err != nil {
		return User{}, err
	}
	return userWithID(id), nil
}
