package wire

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
)

// A listener serves the clients of one network. They learn only the addresses that the nodes advertise for the listener
// with the same index, because they may be unable to reach the others.
type listener struct {
	net.Listener
	index int
	// IsRedirecting is set in a drain, once the clients should use other nodes.
	isRedirecting atomic.Bool
}

func (s *Server) accept(l *listener) {
	for {
		socket, err := l.Accept()
		switch {
		case err == nil:
			s.Admit(socket, l.index)
		case errors.Is(err, net.ErrClosed), !realtime.Sleep(s.ctx, acceptPause):
			return
		}
	}
}

// noteFailedHandshake is called with the error that has ended a connection, and reports it if TLS was never set up.
func (c *Conn) noteFailedHandshake(err error) {
	secure, usesTLS := c.socket.(*tls.Conn)
	if !usesTLS || c.isClosed.Load() {
		return
	}
	state := secure.ConnectionState()
	_, isFromSocket := errors.AsType[*net.OpError](err)
	// A balancer's health check connects and leaves before any version of TLS is agreed.
	isProbe := state.Version == 0 && (isFromSocket || errors.Is(err, io.EOF))
	if state.HandshakeComplete || isProbe {
		return
	}
	if reason := access.CertificateRefusal(err); reason != nil {
		c.noteRefusedSignIn(access.Proof{}, reason, "TLS", "ssl_authentication_failed")
		// With TLS 1.3 the client has already sent a request. Closing now would reset the connection, and lose the
		// alert.
		if bare := secure.NetConn(); bare.SetReadDeadline(time.Now().Add(lingerTimeout)) == nil {
			_, _ = io.Copy(io.Discard, bare) // any end will do
		}
		return
	}
	advice := "the client needs the TLS of kafka.tls_min_version, which is 1.2 by default, must trust the certificate's CA, and must dial a host that the certificate names"
	if _, isPlain := errors.AsType[tls.RecordHeaderError](err); isPlain {
		advice = "the client doesn't use TLS: give it security.protocol=SASL_SSL, or SSL with a certificate"
	}
	cause := fmt.Sprintf("%.200v", err) // it can list all that the client has offered
	c.server.Meters.Refused(meters.FailedHandshake, zap.String("remote", c.remote), zap.String("error", cause), zap.String("advice", advice))
}
