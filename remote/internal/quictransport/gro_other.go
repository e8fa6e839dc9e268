//go:build !linux

package quictransport

import "net"

// listenUDP opens a plain socket.
func listenUDP(address *net.UDPAddr) (net.PacketConn, error) { return net.ListenUDP("udp", address) }

// refusedSegments returns 0, because only Linux has segmented sends.
func refusedSegments(error, []byte) (size int, rest []byte) { return 0, nil }
