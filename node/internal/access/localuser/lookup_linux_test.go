package localuser

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/hupe1980/rivven-cluster/node/internal/fortests/otheruser"
)

func ends(accepted net.Conn) (own, peer netip.AddrPort) {
	return plain(accepted.RemoteAddr().(*net.TCPAddr)), plain(accepted.LocalAddr().(*net.TCPAddr))
}

func forEachLookup(t *testing.T, test func(t *testing.T, find lookup)) {
	for name, find := range map[string]lookup{"netlink": askKernel, "proc": scanProc} {
		t.Run(name, func(t *testing.T) {
			if works, _ := (&chooser{candidates: []lookup{find}}).choose(); works == nil {
				skipOutsideCI(t, "this kernel doesn't offer it")
			}
			test(t, find)
		})
	}
}

func TestAnotherUserIsNotTrustedEvenAfterHangingUp(t *testing.T) {
	dial := otheruser.Dialer(t, otheruser.Nobody)
	forEachLookup(t, func(t *testing.T, find lookup) {
		for _, address := range []string{"127.0.0.1:0", "[::1]:0"} {
			client, accepted := connect(t, address, dial)
			if user, err := find(ends(accepted)); user != (User{Name: "65534"}) || err != nil {
				t.Errorf("at %s: %+v, %v", address, user, err)
			}
			client.Close()
			if user, err := find(ends(accepted)); !errors.Is(err, errNotFound) {
				t.Errorf("at %s after closing: %+v, %v", address, user, err)
			}
		}
	})
}

func TestAListenerIsNotTakenForAClient(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	forEachLookup(t, func(t *testing.T, find lookup) {
		user, err := find(plain(listener.Addr().(*net.TCPAddr)), netip.MustParseAddrPort("127.0.0.1:1"))
		if !errors.Is(err, errNotFound) {
			t.Errorf("got %+v, %v", user, err)
		}
	})
}

// dialLikeJava connects to an IPv4 address with an IPv6 socket.
func dialLikeJava(_ context.Context, _, address string) (net.Conn, error) {
	socket, err := unix.Socket(unix.AF_INET6, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return net.Dial("tcp", address) // as Java does without IPv6
	}
	file := os.NewFile(uintptr(socket), address)
	defer file.Close()
	to := netip.MustParseAddrPort(address)
	if err := unix.Connect(socket, &unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())}); err != nil {
		return nil, err
	}
	return net.FileConn(file)
}

func TestAnIPv6SocketIsFoundByItsIPv4Address(t *testing.T) {
	forEachLookup(t, func(t *testing.T, find lookup) {
		_, accepted := connect(t, "127.0.0.1:0", dialLikeJava)
		if user, err := find(ends(accepted)); !user.IsTrusted || err != nil {
			t.Errorf("got %+v, %v", user, err)
		}
	})
}

func TestTheIDOfUnmappedUsersIsNeverTrusted(t *testing.T) {
	for mapping, want := range map[string]string{
		"         0          0 4294967295\n": "",
		"     65534       1000          1\n": "65534",
		"":                                   "65534",
	} {
		if got := unmappedIDOf(mapping, "65534\n"); got != want {
			t.Errorf("with the mapping %q the id is %q, want %q", mapping, got, want)
		}
	}
	before := unmappedID
	defer func() { unmappedID = before }()
	unmappedID = func() string { return strconv.Itoa(os.Geteuid()) }
	if user := linuxUser(uint32(os.Geteuid())); user.IsTrusted {
		t.Errorf("got %+v", user)
	}
}

func FuzzProcTable(f *testing.F) {
	f.Add("0: A B 01 0:0 0:0 0 1000 0 4711")
	f.Fuzz(func(t *testing.T, table string) {
		if _, err := scanTable(strings.NewReader(table), "A", "B"); err == nil && !strings.Contains(table, "A") {
			t.Errorf("%q has an owner", table)
		}
	})
}
