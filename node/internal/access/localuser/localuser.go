// Package localuser asks the operating system who has opened a TCP connection from this machine. A node without tokens
// serves only its own user and root, because they could read its files anyway.
//
// Only Linux is asked. On other systems, and in sandboxes that hide sockets, clients need package localsecret.
package localuser

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
)

// User is who has opened a connection.
type User struct {
	// Name is the user's id. It is empty if the system doesn't tell.
	Name string
	// IsTrusted is true for this process's own user, and for root.
	IsTrusted bool
}

// A lookup returns the owner of the socket that has the address own, and is connected to peer.
type lookup func(own, peer netip.AddrPort) (User, error)

// ErrUnknown means that the system doesn't tell who is calling. The client has to show the local secret then.
var ErrUnknown = errors.New("the user of this connection is unknown")

// Check returns the user at the other end of a connection that this process has accepted. It fails unless that user is
// known and trusted. It admits everybody only if the connection isn't TCP.
func Check(local, remote net.Addr) (User, error) { return system.check(local, remote) }

func (c *chooser) check(local, remote net.Addr) (user User, _ error) {
	server, isTCP := local.(*net.TCPAddr)
	client, isClientTCP := remote.(*net.TCPAddr)
	if !isTCP || !isClientTCP {
		return User{}, nil
	}
	find, err := c.choose()
	switch {
	case err != nil:
	case find == nil:
		err = errors.New("this system doesn't tell")
	default:
		user, err = find(plain(client), plain(server))
	}
	const rule = "without tokens, a node serves only its own user and root"
	switch {
	case err != nil:
		return User{}, fmt.Errorf("%s, and %w: %w: send the content of that user's file rivven/local.token as the token "+
			"or the password, or set admin.token_file", rule, ErrUnknown, err)
	case !user.IsTrusted:
		return user, fmt.Errorf("%s, not user %s: use sudo, or set admin.token_file", rule, user.Name)
	}
	return user, nil
}

// IsReliable reports whether the system names the user of every local connection.
func IsReliable() bool {
	find, _ := system.choose()
	return find != nil
}

// plain returns an address without a zone, and an IPv4 address in its own form.
func plain(a *net.TCPAddr) netip.AddrPort {
	address := a.AddrPort()
	return netip.AddrPortFrom(address.Addr().Unmap().WithZone(""), address.Port())
}

// chooser finds out once which lookup works here, by trying each on a connection of its own. A client's connection
// wouldn't do, because the client could make the trial fail, and so lock the others out.
type chooser struct {
	candidates []lookup

	mu        sync.Mutex
	hasChosen bool
	chosen    lookup
}

var system = &chooser{candidates: lookups}

// choose returns nil if no lookup works. After an error, the next call tries again.
func (c *chooser) choose() (lookup, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hasChosen || len(c.candidates) == 0 {
		return c.chosen, nil
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		listener, err = net.Listen("tcp", "[::1]:0")
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = listener.Close() }() // nothing was sent
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	for _, find := range c.candidates {
		user, err := find(plain(conn.LocalAddr().(*net.TCPAddr)), plain(conn.RemoteAddr().(*net.TCPAddr)))
		if isShortage(err) {
			return nil, err
		}
		if err == nil && user.IsTrusted {
			c.chosen = find
			break
		}
	}
	c.hasChosen = true
	return c.chosen, nil
}

// isShortage reports whether an error says nothing about what the system can tell.
func isShortage(err error) bool {
	code, _ := errors.AsType[syscall.Errno](err)
	return code.Temporary() || code == syscall.ENFILE || code == syscall.ENOMEM || code == syscall.ENOBUFS
}
