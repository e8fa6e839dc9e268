// Package freeport reserves ports for tests that must know a port before they listen on it.
//
// Listening on port 0 and closing the socket isn't enough. The system may return the same port for the next call, or
// give it to another socket while a node is down. So these ports lie below the range that the system chooses from.
// For each of them the test also listens on a second port, as a lock against the other processes that use this package.
package freeport

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
)

// The ports begin at first, and their locks at first+size.
const (
	first = 11_000
	size  = 4_000
)

// next counts through the ports. It begins at random, so that processes seldom try the same ones.
var next atomic.Uint32

func init() { next.Store(rand.Uint32N(size)) } //nolint:gosec // no secret

// Ports returns ports that are free for UDP and TCP on loopback, and reserves them until the test ends.
func Ports(t testing.TB, count int) []int {
	t.Helper()
	var ports []int
	for tried := 0; len(ports) < count; tried++ {
		if tried == size {
			t.Fatalf("found %d of %d free ports from %d on", len(ports), count, first)
		}
		port := first + int(next.Add(1)%size)
		lock, err := net.Listen("tcp", loopback(port+size))
		if err != nil {
			continue
		}
		t.Cleanup(func() { _ = lock.Close() })
		if isUnused(loopback(port)) {
			ports = append(ports, port)
		}
	}
	return ports
}

// Address reserves one port, and returns it as an address on loopback.
func Address(t testing.TB) string {
	t.Helper()
	return loopback(Ports(t, 1)[0])
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

func isUnused(address string) bool {
	udp, err := net.ListenPacket("udp", address)
	if err != nil {
		return false
	}
	_ = udp.Close()
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		return false
	}
	_ = tcp.Close()
	return true
}
