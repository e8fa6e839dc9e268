//go:build long

package e2e

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var farScale = flag.Int("e2e.far", 1, "divide the sizes and rates of TestFarLink... by this, if the machine can't relay so many packets")

// TestFarLinkAfterAHiccup slows links of 80 ms and 100 Mbit/s for a second. Five seconds later they have room for a burst.
func TestFarLinkAfterAHiccup(t *testing.T) { // not parallel: its nodes and their load need the processors
	const rate = 100e6 / 8
	f := startFarCluster(t, 1, rate, 2, 3)
	f.offer(2, 1e6, 0, time.Minute) // QUIC's windows open
	f.offer(4, 1e6, 0, time.Minute)
	time.AfterFunc(3*time.Second, func() { f.rate.Store(2e6 / 8) })
	time.AfterFunc(4*time.Second, func() { f.rate.Store(rate) })
	f.offer(80, 50_000, 4*time.Second, time.Minute)
	<-time.After(5 * time.Second) // the pause is the input
	burst := f.offer(8, 1e6, 0, 2*time.Second)
	t.Logf("%+v", burst)
	if burst.busy > 0 && burst.firstRefusal < time.Second {
		t.Errorf("an append was refused after only %v", burst.firstRefusal)
	}
	f.noPanics()
}

// TestFarLinkToAFollower offers 3.6 MB/s to a follower at 80 ms and 5 MB/s, which must stay in sync. The test logs how much it gets.
func TestFarLinkToAFollower(t *testing.T) {
	const count, size = 1200, 60_000
	f := startFarCluster(t, 4, 5e6, 3)
	got := f.offer(count, size, 20*time.Second, 10*time.Second)
	t.Logf("%.2f MB/s, %+v", float64(got.acknowledged)*size/1e6/float64(*farScale)/got.took.Seconds(), got)
	if err := f.checkInSync(t.Context(), "imports", 3); err != nil {
		t.Errorf("a healthy follower has left: %v", err)
	}
	f.noPanics()
}

// TestFarLinkReads uses what needs linearizable reads of the metadata, through every node.
func TestFarLinkReads(t *testing.T) {
	f := startFarCluster(t, 1, 100e6/8, 1, 2, 3)
	for _, roundTrip := range []time.Duration{160 * time.Millisecond, 300 * time.Millisecond} {
		f.oneWay.Store(int64(roundTrip / 2))
		for i, m := range f.members {
			began := time.Now()
			f.command(m, "topics", "elect", "imports", "0", "--node", strconv.Itoa(m.id%3+1))
			elected := time.Now()
			f.ensure(f.ports[i], fmt.Sprint("new-", roundTrip, "-", m.id))
			t.Logf("node %d at %v: elect took %v, and Ensure %v", m.id, roundTrip, elected.Sub(began), time.Since(elected))
			f.awaitInSync("imports", 3)
		}
	}
	f.noPanics()
}

func (f *farCluster) ensure(port int, topic string) {
	f.t.Helper()
	caller := http.Client{Timeout: 30 * time.Second}
	res, err := caller.Post(fmt.Sprintf("http://127.0.0.1:%d/topics/%s", port, topic), "", nil)
	if err != nil {
		f.t.Fatal(err)
	}
	defer res.Body.Close()
	if body, _ := io.ReadAll(res.Body); res.StatusCode != http.StatusOK {
		f.t.Fatalf("ensure %s: %s", topic, body)
	}
}

// farCluster runs internal/appender, and node 1 leads the topic "imports". Node N listens on 127.0.1.N, but advertises
// 127.0.2.N, where the test relays its packets.
type farCluster struct {
	*eventsRun
	partitions int
	// The links from and to the far nodes take oneWay, at first 40 ms, and carry rate bytes a second.
	far    []int
	rate   atomic.Int64
	oneWay atomic.Int64
	// ways has a link for each sender and receiver.
	ways [4][4]relayedLink
}

func startFarCluster(t *testing.T, partitions int, rate int64, far ...int) *farCluster {
	t.Helper()
	f := &farCluster{eventsRun: &eventsRun{example: newExampleOf(t, mustBuild(t, "node/e2e/internal/appender"))}, partitions: partitions, far: far}
	f.rate.Store(rate)
	f.oneWay.Store(int64(40 * time.Millisecond))
	for _, m := range f.members {
		m.host, m.bind = fmt.Sprint("127.0.2.", m.id), fmt.Sprintf("127.0.1.%d:%d", m.id, m.main)
		f.relay(m.id, m.main)
		f.relay(m.id, m.gossip)
	}
	for _, m := range f.members {
		f.run(m)
	}
	first := f.members[0]
	f.wait(first, 3)
	f.command(first, "topics", "create", "imports", "--partitions", strconv.Itoa(partitions))
	f.awaitInSync("imports", 3)
	for p := range partitions {
		f.command(first, "topics", "elect", "imports", strconv.Itoa(p), "--node", "1")
	}
	f.offer(partitions, 1, 0, time.Minute)
	f.awaitInSync("imports", 3)
	return f
}

// offered says how appends have ended.
type offered struct {
	acknowledged, busy       int
	took, mean, firstRefusal time.Duration
}

func (o offered) String() string {
	return fmt.Sprintf("%d acknowledged and %d busy within %v, and the mean wait was %v", o.acknowledged, o.busy, o.took, o.mean)
}

// offer spreads appends through node 1 over some time, and waits for them.
func (f *farCluster) offer(count, size int, during, timeout time.Duration) (o offered) {
	var (
		mu   sync.Mutex
		open sync.WaitGroup
	)
	first := time.Now()
	for i := range count {
		open.Go(func() {
			began := <-time.After(time.Until(first.Add(during * time.Duration(i) / time.Duration(count))))
			body := fmt.Sprintln("imports", i%f.partitions, max(size / *farScale, 1), int64(timeout))
			res, err := http.Post(fmt.Sprint("http://127.0.0.1:", f.ports[0]), "text/plain", strings.NewReader(body))
			if err != nil {
				f.t.Error(err)
				return
			}
			_ = res.Body.Close()
			mu.Lock()
			defer mu.Unlock()
			o.mean += time.Since(began) / time.Duration(count)
			switch res.StatusCode {
			case http.StatusOK:
				o.acknowledged++
			case http.StatusTooManyRequests:
				if o.busy++; o.busy == 1 {
					o.firstRefusal = time.Since(began)
				}
			}
		})
	}
	open.Wait()
	o.took = time.Since(first)
	return o
}

// relay passes on the packets for one port of a node, and its answers.
func (f *farCluster) relay(node, port int) {
	front := f.listen(fmt.Sprintf("127.0.2.%d:%d", node, port))
	target := netip.MustParseAddrPort(fmt.Sprintf("127.0.1.%d:%d", node, port))
	backs := map[netip.AddrPort]*net.UDPConn{}
	go readPackets(front, func(packet []byte, from netip.AddrPort) {
		sender := int(from.Addr().As4()[3]) % len(f.ways)
		if backs[from] == nil {
			back, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 2, byte(sender))})
			if err != nil {
				return
			}
			context.AfterFunc(f.t.Context(), func() { _ = back.Close() })
			backs[from] = back
			go readPackets(back, func(answer []byte, _ netip.AddrPort) {
				f.carry(node, sender, relayed{answer, front, from, time.Time{}})
			})
		}
		f.carry(sender, node, relayed{packet, backs[from], target, time.Time{}})
	})
}

func (f *farCluster) listen(address string) *net.UDPConn {
	conn, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(netip.MustParseAddrPort(address)))
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func readPackets(conn *net.UDPConn, take func(packet []byte, from netip.AddrPort)) {
	_ = conn.SetReadBuffer(8 << 20) // the system may grant less
	for buffer := make([]byte, 64<<10); ; {
		size, from, err := conn.ReadFromUDPAddrPort(buffer)
		if err != nil {
			return
		}
		take(slices.Clone(buffer[:size]), from)
	}
}

// relayedLink queues packets for as long as it takes, as a router with a large buffer does.
type relayedLink struct {
	mu        sync.Mutex
	busyUntil time.Time
	packets   chan relayed
}

type relayed struct {
	packet  []byte
	through *net.UDPConn
	to      netip.AddrPort
	at      time.Time
}

func (r relayed) send() { _, _ = r.through.WriteToUDPAddrPort(r.packet, r.to) }

func (f *farCluster) carry(from, to int, r relayed) {
	if !slices.Contains(f.far, from) && !slices.Contains(f.far, to) {
		r.send()
		return
	}
	l := &f.ways[from][to]
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.packets == nil {
		l.packets = make(chan relayed, 1<<14)
		go l.deliver(f.t.Context())
	}
	if now := time.Now(); l.busyUntil.Before(now) {
		l.busyUntil = now
	}
	l.busyUntil = l.busyUntil.Add(time.Duration(len(r.packet)**farScale) * time.Second / time.Duration(f.rate.Load()))
	r.at = l.busyUntil.Add(time.Duration(f.oneWay.Load()))
	select {
	case l.packets <- r:
	default:
	}
}

func (l *relayedLink) deliver(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case r := <-l.packets:
			if wait := time.Until(r.at); wait > 0 {
				<-time.After(wait)
			}
			r.send()
		}
	}
}
