package localuser

import (
	"encoding/binary"
	"net/netip"
)

// This file reads the tables of connections of macOS, FreeBSD and Windows. It is compiled everywhere, so that it can be
// tested everywhere. If a system changes its layout, the trial in [chooser] fails.

// bsdLayout has the offsets in the two structs that describe a connection on macOS or FreeBSD.
type bsdLayout struct {
	// These are in the protocol control block. The ports are in network order. An address takes 16 bytes, of which IPv4
	// uses the last four.
	ownPort, peerPort, ownAddress, peerAddress, versionFlags int
	// These are in the socket. The family is 0 if the process has closed it.
	family, user int
}

var (
	// darwinLayout describes xinpcb_n and xsocket_n, which are packed to four bytes.
	darwinLayout = bsdLayout{peerPort: 16, ownPort: 18, versionFlags: 44, peerAddress: 48, ownAddress: 64, family: 40, user: 64}
	// freeBSDLayout describes xtcpcb, which contains both. It has been the same since FreeBSD 12.
	freeBSDLayout = bsdLayout{peerPort: 260, ownPort: 262, peerAddress: 264, ownAddress: 280, versionFlags: 400, family: 116, user: 136}
)

func (l bsdLayout) matches(block []byte, own, peer netip.AddrPort) bool {
	if len(block) < max(l.ownAddress+16, l.versionFlags+1) {
		return false
	}
	const flagIPv4 = 1
	read := func(address, port int) netip.AddrPort {
		ip := netip.AddrFrom16([16]byte(block[address:]))
		if block[l.versionFlags]&flagIPv4 != 0 {
			ip = netip.AddrFrom4([4]byte(block[address+12:]))
		}
		return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(block[port:]))
	}
	return read(l.ownAddress, l.ownPort) == own && read(l.peerAddress, l.peerPort) == peer
}

func (l bsdLayout) owner(socket []byte) (id uint32, isOpen bool) {
	if len(socket) < l.user+4 {
		return 0, false
	}
	return binary.NativeEndian.Uint32(socket[l.user:]), binary.NativeEndian.Uint32(socket[l.family:]) != 0
}

// nextRecord splits off a record that begins with its length, and is padded to eight bytes. It returns nil at the end.
func nextRecord(table []byte) (record, rest []byte) {
	const padding = 8
	if len(table) < padding {
		return nil, nil
	}
	size := int(binary.NativeEndian.Uint32(table))
	if size < padding || size > len(table) {
		return nil, nil
	}
	return table[:size], table[min((size+padding-1)/padding*padding, len(table)):]
}

// findInDarwin reads net.inet.tcp.pcblist_n. After a header, each connection has several records, each with its sort
// after its length. The control block comes before the socket.
func findInDarwin(table []byte, own, peer netip.AddrPort) (user uint32, _ error) {
	const socketSort, blockSort = 0x01, 0x10
	isWanted := false
	_, table = nextRecord(table)
	for record, rest := nextRecord(table); record != nil; record, rest = nextRecord(rest) {
		switch binary.NativeEndian.Uint32(record[4:]) {
		case blockSort:
			isWanted = darwinLayout.matches(record, own, peer)
		case socketSort:
			if id, isOpen := darwinLayout.owner(record); isWanted && isOpen {
				return id, nil
			}
		}
	}
	return 0, errNotFound
}

// findInFreeBSD reads net.inet.tcp.pcblist. After a header, each connection has one record.
func findInFreeBSD(table []byte, own, peer netip.AddrPort) (user uint32, _ error) {
	_, table = nextRecord(table)
	for record, rest := nextRecord(table); record != nil; record, rest = nextRecord(rest) {
		if id, isOpen := freeBSDLayout.owner(record); isOpen && freeBSDLayout.matches(record, own, peer) {
			return id, nil
		}
	}
	return 0, errNotFound
}

// windowsLayout has the size of a row of GetExtendedTcpTable, and the offsets in it.
type windowsLayout struct {
	size, addressSize                                   int
	ownAddress, ownPort, peerAddress, peerPort, process int
}

// These describe MIB_TCPROW_OWNER_PID and MIB_TCP6ROW_OWNER_PID.
var (
	windowsIPv4 = windowsLayout{size: 24, addressSize: 4, ownAddress: 4, ownPort: 8, peerAddress: 12, peerPort: 16, process: 20}
	windowsIPv6 = windowsLayout{size: 56, addressSize: 16, ownAddress: 0, ownPort: 20, peerAddress: 24, peerPort: 44, process: 52}
)

// find returns the process that has a connection. The table begins with the number of its rows.
func (l windowsLayout) find(table []byte, own, peer netip.AddrPort) (process uint32, _ error) {
	if len(table) < 4 {
		return 0, errNotFound
	}
	count, rows := binary.LittleEndian.Uint32(table), table[4:]
	for ; count > 0 && len(rows) >= l.size; count, rows = count-1, rows[l.size:] {
		read := func(address, port int) netip.AddrPort {
			ip, _ := netip.AddrFromSlice(rows[address : address+l.addressSize])
			return netip.AddrPortFrom(ip.Unmap(), binary.BigEndian.Uint16(rows[port:]))
		}
		process = binary.LittleEndian.Uint32(rows[l.process:]) // 0 once the connection is closed
		if process != 0 && read(l.ownAddress, l.ownPort) == own && read(l.peerAddress, l.peerPort) == peer {
			return process, nil
		}
	}
	return 0, errNotFound
}
