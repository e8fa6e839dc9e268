package quictransport

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"

	"github.com/quic-go/quic-go"

	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// HandshakeLimiter limits the handshakes in progress. Above a sixteenth of the limit a client must prove its address with a Retry, so
// packets with forged addresses cost little. From then on one host may have at most a quarter of the limit, so it can't shut out the
// others.
type HandshakeLimiter struct {
	limit   int
	metrics *Metrics

	mu    sync.Mutex
	all   int
	Hosts map[netip.Addr]int
}

// NewHandshakeLimiter returns a limiter for a number of concurrent handshakes.
func NewHandshakeLimiter(limit int, m *Metrics) *HandshakeLimiter {
	return &HandshakeLimiter{limit: limit, metrics: m, Hosts: make(map[netip.Addr]int)}
}

// RetryAbove returns the number of handshakes above which clients have to prove their address.
func (h *HandshakeLimiter) RetryAbove() int { return max(h.limit/16, 1) }

// HostMax returns the number of handshakes that one host may have at a time.
func (h *HandshakeLimiter) HostMax() int { return max(h.limit/4, 1) }

// MustProve reports whether a client has to prove its address (Retry, RFC 9000 section 8.1.2).
func (h *HandshakeLimiter) MustProve(net.Addr) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.all < h.RetryAbove() {
		return false
	}
	h.metrics.Retries.Add(1)
	return true
}

func hostOf(addr net.Addr) netip.Addr {
	if ip, ok := addr.(interface{ AddrPort() netip.AddrPort }); ok {
		return ip.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}

// Begin counts a handshake, or returns an error if a limit is reached.
func (h *HandshakeLimiter) Begin(host netip.Addr) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.all >= h.limit:
		h.metrics.RefusedHandshakes.Add(1)
		return errors.New("too many handshakes at a time")
	case h.Hosts[host] >= h.HostMax():
		h.metrics.RefusedHandshakes.Add(1)
		return errors.New("too many handshakes of one host at a time")
	}
	h.all++
	h.Hosts[host]++
	return nil
}

// End counts the end of a handshake.
func (h *HandshakeLimiter) End(host netip.Addr) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all--
	if h.Hosts[host]--; h.Hosts[host] == 0 {
		delete(h.Hosts, host)
	}
}

// UnderWay returns the number of handshakes in progress.
func (h *HandshakeLimiter) UnderWay() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.all
}

// handshakeKey marks a connection whose handshake is counted.
type handshakeKey struct{}

func (t *Transport) onHandshake(ctx context.Context, info *quic.ClientInfo) (context.Context, error) {
	host := hostOf(info.RemoteAddr)
	if err := t.Handshakes.Begin(host); err != nil {
		return nil, err
	}
	var once sync.Once
	context.AfterFunc(ctx, func() {
		once.Do(func() {
			t.Handshakes.End(host)
			t.onHandshakeFailed(info.RemoteAddr.String(), context.Cause(ctx))
		})
	})
	return context.WithValue(ctx, handshakeKey{}, func() { once.Do(func() { t.Handshakes.End(host) }) }), nil
}

// onHandshakeFailed reports failed handshakes that verify hasn't reported: the peer refused the certificate of this node, or TLS failed.
func (t *Transport) onHandshakeFailed(remote string, err error) {
	t.config.Metrics.FailedHandshakes.Add(1)
	var reason *transport.CloseError
	var reported *certs.CertificateError
	if !errors.As(CloseReason(err), &reason) || !reason.Code.Refusal() || errors.As(err, &reported) {
		return
	}
	t.Mu.Lock()
	defer t.Mu.Unlock()
	if !t.closed {
		t.handler.Refused(remote, reason)
	}
}
