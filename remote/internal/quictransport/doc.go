// Package quictransport carries the connections of a remote over QUIC with mutual TLS 1.3.
//
// [New] makes a transport from a [Config]. It listens on and dials from one UDP socket, or two if datagram connections have their own. The
// certificate that a peer presents names its node; the protocol that both sides agree on (ALPN) says what the connection is for.
//
// With a [TCPConfig], the heavy streams of a connection move to TCP connections beside it, and back if those fail.
package quictransport
