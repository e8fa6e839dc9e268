package remote

import (
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

const socketFailed = "the remote can't receive any more: restart the process"

func TestFailedSocketIsReported(t *testing.T) {
	for i, name := range []string{"main", "gossip"} {
		t.Run(name, func(t *testing.T) {
			var sockets []net.PacketConn
			failed := make(chan error, 2)
			n := startNodeAt(t, "127.0.0.1", 0, 1, WithGossip("127.0.0.1", 0), WithFailureHandler(func(err error) { failed <- err }), func(c *Config) {
				c.listen = func(address *net.UDPAddr) (net.PacketConn, error) {
					socket, err := net.ListenUDP("udp", address)
					sockets = append(sockets, socket)
					return socket, err
				}
			})
			_ = sockets[i].Close()
			err := await.Value(t, failed)
			if !errors.Is(err, net.ErrClosed) || !strings.Contains(err.Error(), sockets[i].LocalAddr().String()) {
				t.Errorf("the failure is %v", err)
			}
			if lines := n.logs.FilterMessage(socketFailed).Len(); lines != 1 {
				t.Errorf("it was logged %d times", lines)
			}
		})
	}
}

func TestStoppingIsNoFailure(t *testing.T) {
	for _, stop := range []func(*Remote){(*Remote).Abort, func(r *Remote) { r.Shutdown(true) }} {
		stop(startNodeAt(t, "127.0.0.1", 0, 1, WithFailureHandler(func(err error) { t.Error(err) })).remote)
	}
}
