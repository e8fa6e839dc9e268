package remote

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/quictransport"
)

var heavyClasses = []actors.Class{actors.Default, actors.Append, actors.Bulk}

func withoutTCP(c *Config) { c.tcp = nil }

// flow sends numbered messages in the heavy classes. Each must arrive once, unchanged and in order.
type flow struct {
	t        *testing.T
	from, to *testNode
	got      <-chan any
	sent     [actors.Classes][][]byte // and not yet checked
	count    uint64
}

func newFlow(t *testing.T, from, to *testNode) *flow {
	return &flow{t: t, from: from, to: to, got: to.inboxOf(t, "flow")}
}

func (f *flow) send(size int) {
	for _, class := range heavyClasses {
		f.count++
		b := make([]byte, 9+size)
		b[0] = byte(class)
		binary.BigEndian.PutUint64(b[1:], f.count)
		_, _ = rand.NewChaCha8([32]byte{byte(f.count)}).Read(b[9:])
		f.sent[class] = append(f.sent[class], b)
		actors.Send(class, f.from.Root, f.to.pid("flow"), wrapperspb.Bytes(b))
	}
}

// arrives waits for all that was sent, and returns how long that took.
func (f *flow) arrives() time.Duration {
	f.t.Helper()
	began := time.Now()
	for len(f.sent[actors.Default])+len(f.sent[actors.Append])+len(f.sent[actors.Bulk]) > 0 {
		b := take(f.t, f.got).(*wrapperspb.BytesValue).Value
		due := &f.sent[b[0]]
		if len(*due) == 0 || !bytes.Equal(b, (*due)[0]) {
			f.t.Fatalf("class %s: message %d is repeated, changed or out of order", actors.Class(b[0]), binary.BigEndian.Uint64(b[1:]))
		}
		*due = (*due)[1:]
	}
	return time.Since(began)
}

func (f *flow) status() PeerStatus {
	f.t.Helper()
	status, err := f.from.remote.Status(f.t.Context())
	if err != nil {
		f.t.Fatal(err)
	}
	return peerAt(status, f.to.address())
}

// awaitTCP keeps the connections in use until all three streams are on TCP.
func (f *flow) awaitTCP(limit time.Duration) {
	f.t.Helper()
	for began, pause := time.Now(), time.Millisecond; ; pause = min(2*pause, time.Second) {
		f.send(10)
		f.arrives()
		status := f.status()
		if status.TCPStreams == len(heavyClasses) && status.TCPError == "" {
			return
		}
		if time.Since(began) > limit {
			f.t.Fatalf("%d streams use TCP after %v: %s", status.TCPStreams, limit, status.TCPError)
		}
		pass(pause)
	}
}

// tcpReturn is how long it takes at most until TCP is used again.
var tcpReturn = quictransport.DialDeadline + quictransport.TCPRetries.Max + 2*time.Second

func (l *lab) startFlow(t *testing.T, opts ...ConfigOption) *flow {
	opts = append(opts, WithTCP(0))
	return newFlow(t, l.start(t, "10.0.0.1", 1, 1, opts...), l.start(t, "10.0.0.2", 2, 1, opts...))
}

func TestTCPCarriesOnlyTheHeavyClasses(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		f := l.startFlow(t)
		f.awaitTCP(time.Second)
		packets := l.packets()
		f.send(1 << 20)
		f.arrives()
		if more := l.packets() - packets; more > 20 || l.tcpBytes() < 3<<20 {
			t.Errorf("3 MiB took %d QUIC packets and %d bytes of TCP", more, l.tcpBytes())
		}
		l.breakTCP(tcpFiltered)
		began := time.Now()
		actors.Send(actors.Control, f.from.Root, f.to.pid("flow"), text("vote"))
		if take(t, f.got); time.Since(began) > 10*l.latency {
			t.Errorf("a message of class Control took %v while TCP was cut", time.Since(began))
		}
	})
}

func TestChangesBetweenTCPAndQUICLoseNothing(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		f := l.startFlow(t, WithConnectionAge(100*time.Second))
		events := subscribe(t, f.from)
		random := rand.New(rand.NewPCG(1, 2))
		burst := func() {
			for range random.IntN(6) {
				f.send(random.IntN(1 << random.IntN(19)))
			}
		}
		for round := range 30 {
			f.awaitTCP(tcpReturn)
			burst()
			pass(time.Duration(random.IntN(3)) * 60 * time.Millisecond) // so that all, some or none of it is acknowledged
			fault := tcpFault(round) % tcpFaults
			l.breakTCP(fault)
			burst()
			if fault == tcpWorks { // a reset
				for _, c := range l.tcpConns() {
					_ = c.Close()
				}
			}
			burst()
			if took := f.arrives(); took > quictransport.TCPSilence+time.Second {
				t.Fatalf("round %d: fault %d held messages up for %v", round, fault, took)
			}
			pass(time.Duration(random.IntN(5)) * time.Second)
			burst()
			l.breakTCP(tcpWorks)
		}
		f.arrives()
		if pass(time.Minute); len(f.got) > 0 || len(events) != 1 {
			t.Errorf("%d messages came again, and the peer was reported %d times", len(f.got), len(events))
		}
	})
}

// A request and its answer must not wait for the silence one after the other.
func TestIdleStreamsNoticeSilentTCP(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		f := l.startFlow(t, WithConnectionIdle(0))
		f.awaitTCP(time.Second)
		conns := len(l.tcpConns())
		pass(time.Minute)
		if status := f.status(); status.TCPStreams != len(heavyClasses) || len(l.tcpConns()) != conns || l.tcpFailures() > 0 {
			t.Fatalf("idle connections were given up: %+v", status)
		}
		l.breakTCP(tcpFiltered)
		pass(quictransport.TCPSilence + 100*l.latency)
		f.send(10)
		if took := f.arrives(); took > 10*l.latency {
			t.Errorf("messages waited for %v", took)
		}
	})
}

func TestUnusableTCPDelaysNothing(t *testing.T) {
	for _, fault := range []tcpFault{tcpFiltered, tcpLosesAcks, tcpLosesData, tcpHangs, tcpLosesLarge} {
		t.Run(fmt.Sprint(fault), func(t *testing.T) {
			inLab(t, func(t *testing.T, l *lab) {
				l.breakTCP(fault)
				f := l.startFlow(t)
				for range 100 {
					if f.send(5000); f.arrives() > 50*l.latency {
						t.Fatal("messages waited for TCP")
					}
					pass(time.Second)
				}
				if status := f.status(); status.TCPStreams != 0 || status.TCPError == "" {
					t.Errorf("%d streams use TCP, and the error is %q", status.TCPStreams, status.TCPError)
				}
				streams := func() float64 { return l.metrics.read("rivven_remote_peer_tcp_streams", "node", "2") }
				if failures := l.tcpFailures(); failures < 9 || failures > 30 || streams() != 0 {
					t.Errorf("the metrics have %v failures and %v streams", failures, streams())
				}
				l.breakTCP(tcpWorks)
				f.awaitTCP(tcpReturn)
				if pass(publishInterval); streams() != 3 {
					t.Errorf("the metric has %v streams", streams())
				}
			})
		})
	}
}

func TestTCPNeedsBothNodes(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		with, without := l.start(t, "10.0.0.1", 1, 1, WithTCP(0)), l.start(t, "10.0.0.2", 2, 1, withoutTCP)
		for f, want := range map[*flow]string{newFlow(t, with, without): "the peer has TCP turned off", newFlow(t, without, with): ""} {
			f.send(5000)
			f.arrives()
			pass(time.Second)
			if status := f.status(); status.TCPStreams != 0 || status.TCPError != want || l.tcpBytes() > 0 {
				t.Errorf("%d streams and %d bytes use TCP, and the error is %q, want %q", status.TCPStreams, l.tcpBytes(), status.TCPError, want)
			}
		}
		without.remote.Shutdown(true)
		restarted := l.start(t, "10.0.0.2", 2, 2, WithTCP(0))
		pass(2 * backoffLongest)
		newFlow(t, with, restarted).awaitTCP(time.Second)
	})
}

func TestTCPEndsWithItsQUICConnection(t *testing.T) {
	for name, c := range map[string]struct {
		end    func(*lab, *flow)
		within time.Duration
	}{
		"the sender blocks":   {func(_ *lab, f *flow) { f.from.remote.BlockList().Block("2") }, time.Second},
		"the receiver blocks": {func(_ *lab, f *flow) { f.to.remote.BlockList().Block("1") }, time.Second},
		"the cluster revokes": {func(_ *lab, f *flow) { f.to.Root.Send(f.to.remote.manager, &actors.SetBlocked{Nodes: []uint64{1}}) }, time.Second},
		"it is renewed":       {func(*lab, *flow) {}, 67 * time.Second},
		"only UDP is cut": {func(l *lab, f *flow) {
			l.sparesTCP.Store(true)
			l.cut(f.to.address(), true)
		}, quictransport.MainIdle + quictransport.KeepAlive},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(t *testing.T, l *lab) {
				f := l.startFlow(t, WithConnectionAge(time.Minute), WithConnectionIdle(0))
				f.awaitTCP(time.Second)
				conns := l.tcpConns()
				c.end(l, f)
				pass(c.within)
				for _, conn := range conns {
					select {
					case <-conn.closed:
					default:
						t.Errorf("%s still has its connection", conn.own)
					}
				}
				if len(conns) != 2*len(heavyClasses) || l.tcpFailures() > 0 {
					t.Errorf("there were %d ends of connections, and %v failures", len(conns), l.tcpFailures())
				}
			})
		})
	}
}

func TestShutdownDeliversWhatSilentTCPHolds(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		f := l.startFlow(t)
		f.awaitTCP(time.Second)
		l.breakTCP(tcpFiltered)
		f.send(500 << 10)
		f.from.remote.Shutdown(true)
		f.arrives()
	})
}

func TestBulkRateHoldsOnTCP(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		f := l.startFlow(t, WithBulkRate(100<<10))
		f.awaitTCP(time.Second)
		for range 11 {
			f.send(100 << 10)
		}
		if took := f.arrives(); took < 10*time.Second || took > 11*time.Second || f.status().TCPStreams != len(heavyClasses) {
			t.Errorf("1,100 KiB took %v at 100 KiB/s, with %d streams on TCP", took, f.status().TCPStreams)
		}
	})
}

func TestTCPPorts(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := portOf(t, taken.Addr().String())
	for want, config := range map[string]*Config{
		"listen tcp":               Configure("127.0.0.1", 0, WithDevTLS(), WithTCP(port)),
		"TCP port 65536 is not be": Configure("127.0.0.1", 0, WithDevTLS(), WithTCP(65536)),
	} {
		if err := NewRemote(actor.NewActorSystem(), config).Start(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	_ = taken.Close()

	named, usual := startNode(t, 1, WithTCP(port)), startNode(t, 2, WithTCP(0))
	newFlow(t, usual, named).awaitTCP(patience)
	newFlow(t, named, usual).awaitTCP(patience)
	mapped := startNode(t, 3, WithTCP(0), WithAdvertise("127.0.0.1:7", ""))
	for n, want := range map[*testNode]int{named: port, usual: portOf(t, usual.address()), mapped: 7} {
		if got := int(n.remote.core.Hello().TcpPort); got != want {
			t.Errorf("%s announces port %d, want %d", n.address(), got, want)
		}
	}
}
