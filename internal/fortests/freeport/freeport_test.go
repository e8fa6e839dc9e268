package freeport

import (
	"net"
	"slices"
	"testing"
)

func TestUnusedPortsAreNotGivenOutTwice(t *testing.T) {
	began := next.Load()
	taken := Ports(t, 3)
	next.Store(began) // as another process may have it
	if more := Ports(t, 3); slices.ContainsFunc(more, func(port int) bool { return slices.Contains(taken, port) }) {
		t.Errorf("got %v after %v", more, taken)
	}
}

func TestPortOfAnotherProgramIsPassedOver(t *testing.T) {
	began := next.Load()
	var used string
	t.Run("find the next port, and give up its lock", func(t *testing.T) { used = Address(t) })
	socket, err := net.ListenPacket("udp", used)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	next.Store(began)
	if got := Address(t); got == used {
		t.Errorf("got %s, which is in use", got)
	}
}
