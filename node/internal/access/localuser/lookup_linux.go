package localuser

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// The table in /proc is for sandboxes that forbid netlink, and for kernels without the module tcp_diag.
// errNotFound is also the answer for a socket that its process has closed. Linux reports those as root's, so anybody
// could otherwise send a request and hang up.
var errNotFound = errors.New("no process of this machine has its other end")

var lookups = []lookup{askKernel, scanProc}

// These mirror the structs inet_diag_sockid, inet_diag_req_v2 and inet_diag_msg: see sock_diag(7).
type (
	socketID struct {
		OwnPort, PeerPort [2]byte // in network order
		Own, Peer         [16]byte
		Interface         uint32
		Cookie            [2]uint32
	}
	diagRequest struct {
		Header                          unix.NlMsghdr
		Family, Protocol, Extensions, _ uint8
		States                          uint32
		ID                              socketID
	}
	diagAnswer struct {
		Family, State, Timer, Retransmits uint8
		ID                                socketID
		Expires, ReadQueue, WriteQueue    uint32
		User, Inode                       uint32
	}
)

const (
	allStates = ^uint32(0)
	noCookie  = ^uint32(0)
)

func newDiagRequest(own, peer netip.AddrPort) diagRequest {
	r := diagRequest{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP, States: allStates}
	if own.Addr().Is4() { // this also finds an IPv6 socket with a mapped address
		r.Family = unix.AF_INET
	}
	r.Header = unix.NlMsghdr{Len: uint32(binary.Size(r)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	r.ID.Cookie = [2]uint32{noCookie, noCookie}
	binary.BigEndian.PutUint16(r.ID.OwnPort[:], own.Port())
	binary.BigEndian.PutUint16(r.ID.PeerPort[:], peer.Port())
	copy(r.ID.Own[:], own.Addr().AsSlice())
	copy(r.ID.Peer[:], peer.Addr().AsSlice())
	return r
}

// askKernel looks the socket up in the kernel's hash table, so its cost doesn't grow with the number of sockets.
func askKernel(own, peer netip.AddrPort) (User, error) {
	request := newDiagRequest(own, peer)
	message, err := exchange(request)
	if err != nil {
		return User{}, fmt.Errorf("ask the kernel: %w", err)
	}
	var header unix.NlMsghdr
	size, err := binary.Decode(message, binary.NativeEndian, &header)
	if err != nil {
		return User{}, err
	}
	if header.Type == unix.NLMSG_ERROR {
		var code int32
		if _, err := binary.Decode(message[size:], binary.NativeEndian, &code); err != nil {
			return User{}, err
		}
		if unix.Errno(-code) == unix.ENOENT {
			return User{}, errNotFound
		}
		return User{}, fmt.Errorf("ask the kernel: %w", unix.Errno(-code))
	}
	var answer diagAnswer
	if _, err := binary.Decode(message[size:], binary.NativeEndian, &answer); err != nil {
		return User{}, err
	}
	// If the connection is gone, the kernel answers with a listener on its port, which has no peer.
	// A socket that its process has closed has no inode.
	if answer.ID.PeerPort != request.ID.PeerPort || answer.Inode == 0 {
		return User{}, errNotFound
	}
	return linuxUser(answer.User), nil
}

// exchange never waits, because the kernel has queued its answer by the time that sending returns.
func exchange(request diagRequest) ([]byte, error) {
	message, err := binary.Append(nil, binary.NativeEndian, request)
	if err != nil {
		return nil, err
	}
	socket, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return nil, err
	}
	defer func() { _ = unix.Close(socket) }() // the answer has been read
	if err := unix.Sendto(socket, message, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return nil, err
	}
	answer := make([]byte, 1024)
	size, _, err := unix.Recvfrom(socket, answer, unix.MSG_DONTWAIT)
	if err != nil {
		return nil, err
	}
	return answer[:min(size, len(answer))], nil
}

// scanProc reads the table of all sockets until it finds the one.
func scanProc(own, peer netip.AddrPort) (User, error) {
	if own.Addr().Is4() {
		user, err := scanFile("/proc/net/tcp", own, peer)
		if !errors.Is(err, errNotFound) {
			return user, err
		}
	}
	// Java's clients use IPv6 sockets even for IPv4.
	mapped := func(a netip.AddrPort) netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom16(a.Addr().As16()), a.Port())
	}
	return scanFile("/proc/net/tcp6", mapped(own), mapped(peer))
}

func scanFile(path string, own, peer netip.AddrPort) (User, error) {
	table, err := os.Open(path) //nolint:gosec // one of two constants
	if errors.Is(err, fs.ErrNotExist) {
		return User{}, errNotFound
	} else if err != nil {
		return User{}, err
	}
	defer func() { _ = table.Close() }() // it was only read
	return scanTable(table, procAddress(own), procAddress(peer))
}

func scanTable(table io.Reader, own, peer string) (User, error) {
	const ownColumn, peerColumn, userColumn, inodeColumn = 1, 2, 7, 9
	lines := bufio.NewScanner(table)
	for lines.Scan() {
		row := strings.Fields(lines.Text())
		if len(row) <= inodeColumn || row[ownColumn] != own || row[peerColumn] != peer || row[inodeColumn] == "0" {
			continue
		}
		id, err := strconv.ParseUint(row[userColumn], 10, 32)
		if err != nil {
			return User{}, err
		}
		return linuxUser(uint32(id)), nil
	}
	if err := lines.Err(); err != nil {
		return User{}, err
	}
	return User{}, errNotFound
}

// procAddress spells an address as the table does: 127.0.0.1:80 is 0100007F:0050 on a little-endian machine.
func procAddress(a netip.AddrPort) string {
	var text []byte
	for word := range slices.Chunk(a.Addr().AsSlice(), 4) {
		text = fmt.Appendf(text, "%08X", binary.NativeEndian.Uint32(word))
	}
	return string(fmt.Appendf(text, ":%04X", a.Port()))
}
