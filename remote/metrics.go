package remote

import (
	"errors"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/quictransport"
	"github.com/hupe1980/rivven-cluster/remote/internal/session"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

type metrics struct {
	closedHere, closedByPeer session.CodeCounters
	lostConns                actors.Counter
	quic                     quictransport.Metrics
	certificateFaults        actors.Counter
	tcpFailures              actors.Counter
	spawnOverflows           actors.Counter
	addressOverflows         actors.Counter
	connected                actors.Gauge
	open                     [transport.Kinds]actors.Gauge
	packets                  [transport.Kinds]actors.Counter
}

func newMetrics(m actors.Metrics) metrics {
	var r metrics
	closedBy := func(who string) session.CodeCounters {
		return session.NewCodeCounters(func(code string) actors.Counter {
			return m.Counter("rivven_remote_closed_connections_total", "Connections that ended with a code.", "by", who, "code", code)
		})
	}
	r.closedHere, r.closedByPeer = closedBy("here"), closedBy("peer")
	r.lostConns = m.Counter("rivven_remote_lost_connections_total", "Connections that were lost without a close code.")
	r.quic.Retries = m.Counter("rivven_remote_retries_total", "First packets answered with a QUIC Retry because many handshakes were in progress.")
	r.quic.RefusedHandshakes = m.Counter("rivven_remote_refused_handshakes_total", "Handshakes refused because too many were in progress.")
	r.quic.FailedHandshakes = m.Counter("rivven_remote_failed_handshakes_total", "Incoming handshakes that failed or timed out.")
	r.quic.DroppedDatagrams = m.Counter("rivven_remote_dropped_datagrams_total", "Datagrams from peers that were dropped because of the rate limit.")
	r.quic.UnsentPackets = m.Counter("rivven_remote_unsent_packets_total", "Sends that this machine dropped: a full queue, a filter, no route, or a datagram too large for the path.")
	r.quic.StaleLookups = m.Counter("rivven_remote_stale_lookups_total", "Times the last known addresses of a name were used because its lookup was slow or failed.")
	r.certificateFaults = m.Counter("rivven_remote_certificate_faults_total", "Handshakes that used the previous certificates because the newest files are invalid.")
	r.tcpFailures = m.Counter("rivven_remote_tcp_failures_total", "TCP connections to peers that couldn't be opened or were given up, so that their streams used QUIC.")
	r.spawnOverflows = m.Counter("rivven_remote_spawn_overflows_total", "Remote spawns refused because the requesting node has too many actors here.")
	r.addressOverflows = m.Counter("rivven_remote_address_overflows_total", "Connections of nodes that use too many addresses.")
	r.connected = m.Gauge("rivven_remote_connected_peers", "Connected peers, including those whose unused connection was closed.")
	for kind := transport.Kind(0); kind < transport.Kinds; kind++ {
		r.open[kind] = m.Gauge("rivven_remote_connections", "Open connections, dialed by either side.", "kind", kind.String())
		r.packets[kind] = m.Counter("rivven_remote_sent_packets_total", "Packets sent on connections with a Hello, by their kind.", "kind", kind.String())
	}
	return r
}

// onClosed counts how a connection ended.
func (m *metrics) onClosed(err error) {
	var reason *transport.CloseError
	switch {
	case !errors.As(err, &reason):
		m.lostConns.Add(1)
	case reason.Remote:
		m.closedByPeer.Add(reason.Code)
	default:
		m.closedHere.Add(reason.Code)
	}
}
