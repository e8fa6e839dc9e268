package remote

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/remote/internal/quictransport"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// datagramConn is the id of a node's only datagram connection.
func datagramConn(t *testing.T, n *testNode) uint64 {
	t.Helper()
	tr := n.remote.core.Transport.(*quictransport.Transport)
	tr.Mu.Lock()
	defer tr.Mu.Unlock()
	var id uint64
	for c := range tr.Conns {
		if c.Kind() == transport.KindDatagram {
			if id != 0 {
				t.Fatal("two datagram connections")
			}
			id = c.ID()
		}
	}
	return id
}

// A datagram connection stays open for three rounds of probes through the largest number of peers.
func TestDatagramConnectionsOutliveProbeRounds(t *testing.T) {
	await.Medium(t)
	for name, c := range map[string]struct {
		period, idle, quiet time.Duration
		stays               bool
	}{
		"nothing said of probes": {0, 15 * time.Minute, 14 * time.Minute, true},
		"and no longer":          {0, 15 * time.Minute, 16 * time.Minute, false},
		"one a second":           {time.Second, 3 * 1024 * time.Second, 50 * time.Minute, true},
		"one an hour":            {time.Hour, 24 * time.Hour, 20 * time.Hour, true},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(t *testing.T, l *lab) {
				opts := []ConfigOption{WithProbePeriod(c.period), WithConnectionAge(0)}
				a, b := l.start(t, "10.0.0.1", 1, 1, opts...), l.start(t, "10.0.0.2", 2, 1, opts...)
				got := b.inboxOf(t, "x")
				send := func() {
					actors.Send(actors.Datagram, a.Root, b.pid("x"), wrapperspb.String("probe"))
					take(t, got)
				}
				send()
				before := datagramConn(t, a)
				pass(c.quiet)
				if stays := datagramConn(t, a) == before; stays != c.stays {
					t.Errorf("the connection is still there: %v", stays)
				}
				send()
				if status, err := a.remote.Status(t.Context()); err != nil || status.DatagramIdle != c.idle {
					t.Errorf("%+v, %v", status, err)
				}
			})
		})
	}
}
