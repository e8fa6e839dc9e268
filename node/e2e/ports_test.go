//go:build long

package e2e

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync/atomic"
	"testing"
)

// Neither the system nor the tests of other packages choose these ports, or the same number after them.
const firstFreePort, freePortCount = 11_000, 4_000

var nextPort atomic.Uint32

func init() { nextPort.Store(rand.Uint32N(freePortCount)) }

// freePorts returns ports that are free for UDP and TCP. A node leaves its ports unused before it starts and while it
// is down, so each has a second port that serves as a lock against other processes of these tests until the test ends.
func freePorts(t testing.TB, count int) []int {
	t.Helper()
	var ports []int
	for range freePortCount {
		if len(ports) == count {
			return ports
		}
		port := firstFreePort + int(nextPort.Add(1)%freePortCount)
		lock, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port+freePortCount))
		if err != nil {
			continue
		}
		t.Cleanup(func() { _ = lock.Close() })
		if isUnused(fmt.Sprint("127.0.0.1:", port)) {
			ports = append(ports, port)
		}
	}
	t.Fatalf("%d of %d free ports from %d on", len(ports), count, firstFreePort)
	return nil
}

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

func TestUnusedPortsAreNotGivenOutTwice(t *testing.T) {
	began := nextPort.Load()
	first := freePorts(t, 3)
	nextPort.Store(began) // as another process may have it
	if second := freePorts(t, 3); slices.ContainsFunc(second, func(port int) bool { return slices.Contains(first, port) }) {
		t.Errorf("got %v after %v", second, first)
	}
}
