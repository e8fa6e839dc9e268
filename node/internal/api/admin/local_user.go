package admin

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access/localuser"
)

// checkUser is a variable so that this package's tests also run where the system names no user.
var checkUser = localuser.Check

// localUserKey is the key of a userCheck in the context of a connection.
type localUserKey struct{}

type userCheck func() (localuser.User, error)

// rememberUser makes all requests on a connection share one question to the operating system. Probes never ask it.
func rememberUser(ctx context.Context, conn net.Conn) context.Context {
	check := sync.OnceValues(func() (localuser.User, error) { return checkUser(conn.LocalAddr(), conn.RemoteAddr()) })
	return context.WithValue(ctx, localUserKey{}, userCheck(check))
}

// checkLocalUser answers 401 if a token would help, so that the console asks for one.
func (s *Server) checkLocalUser(r *http.Request) *client.Error {
	if _, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); s.cfg.LocalSecrets.Accept(token) {
		return nil
	}
	switch _, err := localUserOf(r); {
	case errors.Is(err, localuser.ErrUnknown):
		return &client.Error{Code: client.CodeUnauthorized, Message: err.Error()}
	case err != nil:
		return &client.Error{Code: client.CodeForbidden, Message: err.Error()}
	}
	return nil
}

// localUserOf returns the user of this machine who has sent a request, and an error unless that user needs no token.
func localUserOf(r *http.Request) (localuser.User, error) {
	if check, ok := r.Context().Value(localUserKey{}).(userCheck); ok {
		return check()
	}
	// The app has put [Server.Handler] into a server of its own, or calls it without any connection.
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	remote, _ := netip.ParseAddrPort(r.RemoteAddr) // nobody has the zero address
	return checkUser(local, net.TCPAddrFromAddrPort(remote))
}
