// Package loopback decides whether an address stays on this machine. That decides where tokens and
// TLS are required, so the configuration, the server and the client must agree on it.
package loopback

import (
	"net"
	"net/netip"
)

// Host reports whether a host is localhost or a loopback address. It resolves no names.
func Host(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// Address is [Host] for host:port.
func Address(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && Host(host)
}
