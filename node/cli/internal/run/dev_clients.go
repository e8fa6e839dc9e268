package run

import (
	"context"
	"net"
	"net/http"
	"strings"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/internal/start/devhost"
)

// connectionKey is the key of the net.Conn in the context of a request to an admin address.
type connectionKey struct{}

// serveAdmin serves the admin address of a node until the command ends, whether the node runs or not.
func (c *cluster) serveAdmin(n *devNode) {
	api := n.last.Load().host.API
	n.server = &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { c.answering(n).serveAdmin(w, r) }),
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			return context.WithValue(api.ConnContext(ctx, conn), connectionKey{}, conn)
		},
		ReadHeaderTimeout: api.ReadHeaderTimeout, ReadTimeout: api.ReadTimeout, WriteTimeout: api.WriteTimeout, IdleTimeout: api.IdleTimeout,
		MaxHeaderBytes: api.MaxHeaderBytes, ErrorLog: api.ErrorLog,
	}
	listener := n.last.Load().limited(n.admin)
	go func() {
		if err := n.server.Serve(listener); !causedByStop(err) {
			n.log.Error("http server ended", zap.Error(err))
		}
	}()
}

// closeAdmin gives the last answers a moment to leave.
func (n *devNode) closeAdmin() {
	if n.server != nil {
		ctx, cancel := context.WithTimeout(context.Background(), devPoll)
		defer cancel()
		if n.server.Shutdown(ctx) != nil {
			_ = n.server.Close() // Shutdown has closed the listener, which is all that can fail
		}
	}
	closeListener(n.admin)
}

// answering returns who answers at the admin address of a node. While that is down, another node stands in, so that
// an open console and the default address of the commands keep working. If all are down, the node's own API still
// serves the console's page and the routes of dev.
func (c *cluster) answering(n *devNode) *generation {
	own := n.last.Load()
	if own.running() {
		return own
	}
	if others := c.running(); len(others) > 0 {
		return others[0]
	}
	return own
}

// serveAdmin passes a request to the node's API. If the node ends meanwhile, the client loses its connection, unless
// its request may be what ends the node.
func (g *generation) serveAdmin(w http.ResponseWriter, r *http.Request) {
	if g.running() && !strings.HasPrefix(r.URL.Path, devhost.Path) {
		conn := r.Context().Value(connectionKey{}).(net.Conn)
		defer context.AfterFunc(g.ended, func() { _ = conn.Close() })()
	}
	g.host.API.Handler.ServeHTTP(w, r)
}

// endingListener is the TCP listener of an app. Its connections are closed when the node ends, as those of a process are.
type endingListener struct {
	net.Listener
	ended context.Context
}

func (l endingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &endingConn{conn.(*net.TCPConn), context.AfterFunc(l.ended, func() { _ = conn.Close() })}, nil
}

type endingConn struct {
	*net.TCPConn
	forget func() bool
}

func (c *endingConn) Close() error {
	c.forget()
	return c.TCPConn.Close()
}
