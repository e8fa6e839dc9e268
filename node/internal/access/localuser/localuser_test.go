package localuser

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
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
