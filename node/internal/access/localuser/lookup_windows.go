package localuser

import (
	"errors"
	"fmt"
	"net/netip"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

var lookups = []lookup{scanConnections}

var getExtendedTCPTable = windows.NewLazySystemDLL("iphlpapi.dll").NewProc("GetExtendedTcpTable")

const (
	// connectionsWithProcesses is TCP_TABLE_OWNER_PID_CONNECTIONS.
	connectionsWithProcesses = 4
	// tableAttempts is how often the table is read, because it may outgrow its buffer each time.
	tableAttempts = 4
)

func scanConnections(own, peer netip.AddrPort) (User, error) {
	process, err := uint32(0), errNotFound
	if own.Addr().Is4() {
		process, err = findProcess(windows.AF_INET, windowsIPv4, own, peer)
	}
	if errors.Is(err, errNotFound) {
		process, err = findProcess(windows.AF_INET6, windowsIPv6, own, peer)
	}
	if err != nil {
		return User{}, err
	}
	user, err := userOf(process)
	if err != nil {
		return User{}, fmt.Errorf("read the user of process %d: %w", process, err)
	}
	return user, nil
}

func findProcess(family uintptr, layout windowsLayout, own, peer netip.AddrPort) (uint32, error) {
	if err := getExtendedTCPTable.Find(); err != nil {
		return 0, err
	}
	size := uint32(32 << 10)
	for range tableAttempts {
		size *= 2
		table := make([]byte, size)
		code, _, _ := getExtendedTCPTable.Call(
			uintptr(unsafe.Pointer(&table[0])), uintptr(unsafe.Pointer(&size)), 0, family, connectionsWithProcesses, 0)
		if code == 0 {
			return layout.find(table, own, peer)
		}
		if err := syscall.Errno(code); !errors.Is(err, windows.ERROR_INSUFFICIENT_BUFFER) {
			return 0, fmt.Errorf("list the connections: %w", err)
		}
	}
	return 0, fmt.Errorf("list the connections: %w", syscall.ENOBUFS)
}

// userOf fails for the processes of other users, unless this process has the privileges to look at them.
func userOf(id uint32) (User, error) {
	process, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION, false, id)
	if err != nil {
		return User{}, err
	}
	defer func() { _ = windows.CloseHandle(process) }() // it was only read
	var token windows.Token
	if err := windows.OpenProcessToken(process, windows.TOKEN_QUERY, &token); err != nil {
		return User{}, err
	}
	defer func() { _ = token.Close() }()
	theirs, err := token.GetTokenUser()
	if err != nil {
		return User{}, err
	}
	ours, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return User{}, err
	}
	groups, err := token.GetTokenGroups()
	if err != nil {
		return User{}, err
	}
	user := User{Name: theirs.User.Sid.String(), IsTrusted: theirs.User.Sid.Equals(ours.User.Sid)}
	for _, g := range groups.AllGroups() {
		// The group is enabled only in a process that runs as an administrator, or as the system.
		if g.Sid.IsWellKnown(windows.WinBuiltinAdministratorsSid) && g.Attributes&windows.SE_GROUP_ENABLED != 0 {
			user.IsTrusted = true
		}
	}
	return user, nil
}
