package network

import (
	"cmp"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/remote/transport"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// Model is how the network behaves where no fault was set. Probabilities are of one packet, 0 to 1. Datagrams are lost, doubled, overtaken
// and corrupted (which their encryption turns into loss); a stream is late instead.
type Model struct {
	Latency                     world.Dist
	Loss, Dup, Reorder, Corrupt float64
	// Bandwidth of a link in one direction, in bytes per second; 0 means no limit. What exceeds it queues up; datagrams that would wait for more
	// than maxQueueing are lost.
	Bandwidth int
}

// maxQueueing is how long a datagram may wait for a slow link.
const maxQueueing = 100 * time.Millisecond

// Network connects the nodes of a world, which are counted from 1.
type Network struct {
	world     *world.World
	model     Model
	endpoints []*Endpoint
	links     map[[2]int]*link
	ids       uint64           // of connections
	names     map[string][]int // nodes by host:port, as DNS has them
	blocked   map[int]bool     // nodes that no datagram leaves or reaches
	pool      []*packet
	sent      int
}

// link is one direction between two nodes.
type link struct {
	rand    *rand.Rand
	cut     bool
	owner   int // counts the cuts of this link: a timer ends only the last one
	cuts    int // tells one cut from the next
	held    int
	heals   int      // tells a hold from before a heal
	waiting []func() // stream data that waits for the link, in order

	noDatagrams, noStreams int           // how many faults drop only these
	busyUntil              time.Duration // with what was sent before

	delay time.Duration // see Degrade
	loss  float64

	bandwidth int // see Narrow
}

// New makes a network without nodes.
func New(w *world.World, model Model) *Network {
	n := &Network{world: w, links: make(map[[2]int]*link), names: make(map[string][]int), blocked: make(map[int]bool)}
	n.SetModel(model)
	return n
}

func (n *Network) link(from, to int) *link {
	key := [2]int{from, to}
	l := n.links[key]
	if l == nil {
		l = &link{rand: n.world.SeededRand("link/" + strconv.Itoa(from) + "/" + strconv.Itoa(to))}
		n.links[key] = l
	}
	return l
}

func (l *link) open() bool { return !l.cut && l.held == 0 }

// SentBytes returns how much all nodes have sent on streams so far.
func (n *Network) SentBytes() int { return n.sent }

// queueing is how long size bytes wait until the link has sent them and all before them.
func (l *link) queueing(size int, m Model, now time.Duration) time.Duration {
	bandwidth := l.bandwidthIn(m)
	if bandwidth == 0 {
		return 0
	}
	l.busyUntil = max(l.busyUntil, now) + time.Duration(size)*time.Second/time.Duration(bandwidth)
	return l.busyUntil - now
}

func (l *link) bandwidthIn(m Model) int { return cmp.Or(l.bandwidth, m.Bandwidth) }

// Model returns the model in force.
func (n *Network) Model() Model { return n.model }

// SetModel changes latency and probabilities from now on.
func (n *Network) SetModel(m Model) {
	if m.Latency == (world.Dist{}) {
		m.Latency = world.Dist{Min: 200 * time.Microsecond, Tail: 100 * time.Microsecond, Max: 20 * time.Millisecond}
	}
	n.model = m
}

// Name makes a host:port resolve to the addresses of nodes, as a name in DNS does. Without nodes it removes the name. The port is that of every node, 9093
// or 7946.
func (n *Network) Name(hostport string, nodes ...int) { n.names[hostport] = nodes }

// BlockDatagrams drops every datagram from or to a node, as some firewalls do; streams pass.
func (n *Network) BlockDatagrams(i int, blocked bool) {
	n.blocked[i] = blocked
	n.world.Count("datagrams blocked")
}

// record counts a fault of a link.
func (n *Network) record(kind string, from, to int) {
	n.world.Record(world.Event{Kind: kind, Node: from, Detail: strconv.Itoa(to)})
}

// Cut drops what one node sends to another. Streams stall, and their connections end after the idle timeout; datagrams are lost.
func (n *Network) Cut(from, to int) {
	l := n.link(from, to)
	l.owner++
	if l.cut || from == to {
		return
	}
	l.cut = true
	l.cuts++
	n.record("cut", from, to)
	cuts := l.cuts
	n.world.After(idleTimeout, func() {
		if l.cut && l.cuts == cuts {
			n.endConns(from, to)
		}
	})
}

// CutFor is a cut that ends by itself, unless the link was cut before or is cut again meanwhile.
func (n *Network) CutFor(from, to int, d time.Duration) { n.world.After(d, n.cutTemporarily(from, to)) }

// DropDatagrams cuts the connections of datagrams, which have a port of their own, in one direction for a while. All others pass.
func (n *Network) DropDatagrams(from, to int, d time.Duration) {
	n.record("datagrams", from, to)
	l := n.link(from, to)
	heals := l.heals
	l.noDatagrams++
	n.world.After(d, func() {
		if l.heals == heals {
			l.noDatagrams--
			n.release(l)
		}
	})
}

// StallStreams cuts the connections of streams in one direction for a while; those of datagrams pass. The connections end after the idle timeout.
func (n *Network) StallStreams(from, to int, d time.Duration) {
	n.record("streams", from, to)
	l := n.link(from, to)
	heals := l.heals
	l.noStreams++
	n.world.After(idleTimeout, func() {
		if l.heals == heals && l.noStreams > 0 && d > idleTimeout {
			n.endConns(from, to)
		}
	})
	n.world.After(d, func() {
		if l.heals == heals {
			l.noStreams--
			n.release(l)
		}
	})
}

// cutTemporarily cuts a link and returns a function that ends the cut, unless another cut began before or since.
func (n *Network) cutTemporarily(from, to int) (end func()) {
	l := n.link(from, to)
	if l.cut {
		return func() {}
	}
	n.Cut(from, to)
	owner := l.owner
	return func() {
		if l.owner == owner {
			n.EndCut(from, to)
		}
	}
}

// EndCut ends a cut.
func (n *Network) EndCut(from, to int) {
	l := n.link(from, to)
	if l.cut {
		l.cut = false
		n.release(l)
	}
}

// Partition cuts every link between nodes of different groups. A node in no group is cut off from all.
func (n *Network) Partition(groups ...[]int) {
	group := make(map[int]int)
	for i, g := range groups {
		for _, id := range g {
			group[id] = i + 1
		}
	}
	for a := 1; a <= len(n.endpoints); a++ {
		for b := 1; b <= len(n.endpoints); b++ {
			if a != b && (group[a] != group[b] || group[a] == 0) {
				n.Cut(a, b)
			}
		}
	}
}

// Isolate cuts a node off in both directions.
func (n *Network) Isolate(i int) {
	for other := 1; other <= len(n.endpoints); other++ {
		if other != i {
			n.Cut(i, other)
			n.Cut(other, i)
		}
	}
}

// Degrade adds a delay, and a probability of loss, to each packet from or to a node. It replaces earlier values for
// those links, and lasts until ClearFaults.
func (n *Network) Degrade(i int, delay time.Duration, loss float64) {
	n.world.Count("links degraded")
	for other := 1; other <= len(n.endpoints); other++ {
		there, back := n.link(i, other), n.link(other, i)
		there.delay, there.loss, back.delay, back.loss = delay, loss, delay, loss
	}
}

// Narrow gives the links from and to a node a bandwidth of their own, in bytes per second. 0 restores the model's, and
// so does ClearFaults.
func (n *Network) Narrow(i, bandwidth int) {
	for other := 1; other <= len(n.endpoints); other++ {
		n.link(i, other).bandwidth = bandwidth
		n.link(other, i).bandwidth = bandwidth
	}
}

// loses draws whether a packet is lost.
func (l *link) loses(m Model) bool { return m.Loss+l.loss > 0 && l.rand.Float64() < m.Loss+l.loss }

// Flap cuts and restores the link between two nodes, in both directions, for a while, or until ClearFaults.
func (n *Network) Flap(a, b int, period, during time.Duration) {
	n.record("flap", a, b)
	until, l := n.world.Now()+during, n.link(a, b)
	heals := l.heals
	there, back := func() {}, func() {}
	var turn func(down bool)
	turn = func(down bool) {
		if l.heals != heals {
			return
		}
		if n.world.Now() >= until {
			down = false
		}
		if down {
			there, back = n.cutTemporarily(a, b), n.cutTemporarily(b, a)
		} else {
			there()
			back()
		}
		if n.world.Now() < until {
			n.world.After(period/2, func() { turn(!down) })
		}
	}
	turn(true)
}

// Hold keeps everything that one node sends to another, datagrams too, until release is called. No connection ends meanwhile.
func (n *Network) Hold(from, to int) (release func()) {
	l := n.link(from, to)
	l.held++
	n.world.Count("hold")
	done, heals := false, l.heals
	return func() {
		if !done && l.heals == heals {
			done = true
			l.held--
			n.release(l)
		}
	}
}

// ClearFaults ends every cut, releases everything that is held, and lets datagrams pass.
func (n *Network) ClearFaults() {
	clear(n.blocked)
	for a := 1; a <= len(n.endpoints); a++ {
		for b := 1; b <= len(n.endpoints); b++ {
			l := n.link(a, b)
			l.cut, l.held, l.noDatagrams, l.noStreams, l.busyUntil = false, 0, 0, 0, 0
			l.delay, l.loss, l.bandwidth = 0, 0, 0
			l.heals++
			n.release(l)
		}
	}
}

func (n *Network) release(l *link) {
	if !l.open() {
		return
	}
	waiting := l.waiting
	l.waiting = nil
	for _, deliver := range waiting {
		deliver()
	}
}

// Connected reports whether two nodes reach each other in both directions, be it by streams or by datagrams alone.
func (n *Network) Connected(a, b int) bool {
	there, back := n.link(a, b), n.link(b, a)
	return there.open() && back.open() && (there.noDatagrams+back.noDatagrams == 0 || there.noStreams+back.noStreams == 0)
}

// reaches reports whether a connection of that kind can be opened.
func (n *Network) reaches(a, b int, kind transport.Kind) bool {
	there, back := n.link(a, b), n.link(b, a)
	return there.open() && back.open() && !there.blocks(kind) && !back.blocks(kind)
}

func (l *link) blocks(kind transport.Kind) bool {
	if kind == transport.KindDatagram {
		return l.noDatagrams > 0
	}
	return l.noStreams > 0
}
