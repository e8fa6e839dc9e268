//go:build !linux

package quictransport

import "net"

// listenUDP opens a plain socket.
func listenUDP(address *net.UDPAddr) (net.PacketConn, error) { return net.ListenUDP("udp", address) }

// asOffloadError returns err, because only Linux has segmented sends.
func asOffloadError(err error, _ []byte) error { return err }
