package localuser

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"testing"
)

type dialer func(ctx context.Context, network, address string) (net.Conn, error)

func skipOutsideCI(t *testing.T, reason string) {
	t.Helper()
	if os.Getenv("RIVVEN_REQUIRE_PROGRAMS") != "" {
		t.Fatal(reason)
	}
	t.Skip(reason)
}

// connect returns both ends of a connection on loopback.
func connect(t *testing.T, address string, dial dialer) (client, accepted net.Conn) {
	t.Helper()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		skipOutsideCI(t, "this machine has no such address: "+err.Error())
	}
	defer listener.Close()
	if client, err = dial(t.Context(), "tcp", listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	if accepted, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { accepted.Close() })
	return client, accepted
}

// This is also the test of the layouts, on the systems that have them.
func TestTheSystemNamesTheOwnUser(t *testing.T) {
	if len(lookups) == 0 {
		skipOutsideCI(t, "this system doesn't tell who is calling")
	}
	for _, address := range []string{"127.0.0.1:0", "[::1]:0"} {
		t.Run(address, func(t *testing.T) {
			_, accepted := connect(t, address, new(net.Dialer).DialContext)
			user, err := Check(accepted.LocalAddr(), accepted.RemoteAddr())
			if err != nil || !user.IsTrusted || user.Name == "" {
				t.Errorf("got %+v, %v", user, err)
			}
			if _, err := Check(accepted.LocalAddr(), &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1}); err == nil {
				t.Error("a client on another machine is admitted")
			}
		})
	}
}

func TestAShortageDoesNotAdmitEverybody(t *testing.T) {
	var failure error
	calls := 0
	forbidden := func(_, _ netip.AddrPort) (User, error) { return User{}, syscall.EPERM }
	c := &chooser{candidates: []lookup{forbidden, func(_, _ netip.AddrPort) (User, error) {
		calls++
		return User{IsTrusted: true}, failure
	}}}
	failure = syscall.EMFILE
	if _, err := c.choose(); !errors.Is(err, failure) {
		t.Fatalf("without descriptors: %v", err)
	}
	failure = nil
	for range 2 {
		if find, err := c.choose(); find == nil || err != nil || calls != 2 {
			t.Errorf("afterwards there is a lookup: %t, with %v after %d calls", find != nil, err, calls)
		}
	}
	if find, err := (&chooser{candidates: []lookup{forbidden}}).choose(); find != nil || err != nil {
		t.Errorf("a system that doesn't tell has a lookup: %t, with %v", find != nil, err)
	}
}

func TestASystemThatDoesNotTellAdmitsNobody(t *testing.T) {
	_, accepted := connect(t, "127.0.0.1:0", new(net.Dialer).DialContext)
	if _, err := (&chooser{}).check(accepted.LocalAddr(), accepted.RemoteAddr()); !errors.Is(err, ErrUnknown) {
		t.Errorf("got %v", err)
	}
}

func record(size int, sort uint32) []byte {
	b := make([]byte, (size+7)/8*8)
	binary.NativeEndian.PutUint32(b, uint32(size))
	binary.NativeEndian.PutUint32(b[4:], sort)
	return b
}

func (l bsdLayout) fill(block, socket []byte, own, peer netip.AddrPort, family, user uint32) {
	binary.BigEndian.PutUint16(block[l.ownPort:], own.Port())
	binary.BigEndian.PutUint16(block[l.peerPort:], peer.Port())
	size := own.Addr().BitLen() / 8
	copy(block[l.ownAddress+16-size:], own.Addr().AsSlice())
	copy(block[l.peerAddress+16-size:], peer.Addr().AsSlice())
	block[l.versionFlags] = map[int]byte{4: 1, 16: 2}[size]
	binary.NativeEndian.PutUint32(socket[l.family:], family)
	binary.NativeEndian.PutUint32(socket[l.user:], user)
}

// Each table has the server's end, a closed socket with the client's addresses, and then the client's end.
func TestTablesNameTheOwnerOfTheOpenEnd(t *testing.T) {
	for host, windows := range map[string]windowsLayout{"127.0.0.1": windowsIPv4, "[::1]": windowsIPv6} {
		client, server := netip.MustParseAddrPort(host+":50000"), netip.MustParseAddrPort(host+":9094")
		darwin, freeBSD, rows := record(24, 3), record(64, 0), []byte{3, 0, 0, 0}
		for _, end := range []struct {
			own, peer     netip.AddrPort
			family, owner uint32
		}{{server, client, 2, 7}, {client, server, 0, 0}, {client, server, 2, 501}} {
			block, socket, both := record(104, 0x10), record(100, 0x01), record(744, 0)
			darwinLayout.fill(block, socket, end.own, end.peer, end.family, end.owner)
			darwin = slices.Concat(darwin, block, socket, record(204, 0x20))
			freeBSDLayout.fill(both, both, end.own, end.peer, end.family, end.owner)
			freeBSD = append(freeBSD, both...)

			row := make([]byte, windows.size)
			copy(row[windows.ownAddress:], end.own.Addr().AsSlice())
			copy(row[windows.peerAddress:], end.peer.Addr().AsSlice())
			binary.BigEndian.PutUint16(row[windows.ownPort:], end.own.Port())
			binary.BigEndian.PutUint16(row[windows.peerPort:], end.peer.Port())
			binary.LittleEndian.PutUint32(row[windows.process:], end.owner)
			rows = append(rows, row...)
		}
		for name, system := range map[string]struct {
			find  func([]byte, netip.AddrPort, netip.AddrPort) (uint32, error)
			table []byte
		}{"macOS": {findInDarwin, darwin}, "FreeBSD": {findInFreeBSD, freeBSD}, "Windows": {windows.find, rows}} {
			if owner, err := system.find(system.table, client, server); owner != 501 || err != nil {
				t.Errorf("%s at %s: owner %d, %v", name, host, owner, err)
			}
			if owner, err := system.find(system.table, client, client); !errors.Is(err, errNotFound) {
				t.Errorf("%s at %s: another connection has the owner %d, %v", name, host, owner, err)
			}
		}
	}
}

func FuzzTablesLackAConnectionWithoutAddresses(f *testing.F) {
	f.Add(slices.Concat(record(24, 1), record(104, 0x10), record(100, 0x01), record(744, 0)))
	f.Fuzz(func(t *testing.T, table []byte) {
		for _, find := range []func([]byte, netip.AddrPort, netip.AddrPort) (uint32, error){
			findInDarwin, findInFreeBSD, windowsIPv4.find, windowsIPv6.find,
		} {
			if _, err := find(table, netip.AddrPort{}, netip.AddrPort{}); !errors.Is(err, errNotFound) {
				t.Error(err)
			}
		}
	})
}
