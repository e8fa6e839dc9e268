package remote

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/delivery"
	"github.com/hupe1980/rivven-cluster/remote/internal/quictransport"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

func pair(t *testing.T, opts ...ConfigOption) (*world, *worldNode, *worldNode) {
	w := newWorld(t)
	a := w.start("a:1", worldIdentity(1, 1), opts...)
	b := w.start("b:1", worldIdentity(2, 1), opts...)
	return w, a, b
}

func TestEveryClassArrivesInOrder(t *testing.T) {
	w, a, b := pair(t)
	got := b.collect("x")
	for class := actors.Class(0); class < actors.Classes; class++ {
		for i := range 50 {
			actors.Send(class, a.Root, b.at("x"), wrapperspb.UInt64(uint64(class)<<32|uint64(i)))
		}
	}
	w.runFor(time.Second)
	next := [actors.Classes]uint64{}
	for _, m := range got.Take() {
		v := m.(*wrapperspb.UInt64Value).Value
		class, i := v>>32, v&0xffffffff
		if next[class] != i {
			t.Fatalf("class %d: got %d, want %d", class, i, next[class])
		}
		next[class]++
	}
	if next != [actors.Classes]uint64{50, 50, 50, 50, 50} {
		t.Fatalf("arrived: %v", next)
	}
}

func TestSenderAndHeadersTravel(t *testing.T) {
	w, a, b := pair(t)
	var headers map[string]string
	got := b.collect("x", func(ctx actor.Context) {
		headers = ctx.MessageHeader().ToMap()
		ctx.Respond(text("pong"))
	})
	asker := a.collect("asker")
	a.do(asker, func(ctx actor.Context) {
		actors.SendEnvelope(actors.Control, ctx, b.at("x"), &actor.MessageEnvelope{
			Message: text("ping"), Sender: ctx.Self(), Header: map[string]string{"k": "v", "l": ""},
		})
	})
	w.runFor(time.Second)
	if len(got.senders) != 1 || got.senders[0].Address != "a:1" || got.senders[0].Id != "asker" {
		t.Fatalf("senders: %v", got.senders)
	}
	if len(headers) != 2 || headers["k"] != "v" {
		t.Fatalf("headers: %v", headers)
	}
	if r := asker.Take(); len(r) != 1 || r[0].(*wrapperspb.StringValue).Value != "pong" {
		t.Fatalf("answer: %v", r)
	}
}

func watchFrom(n *worldNode, c *collected, who *actor.PID) {
	n.do(c, func(ctx actor.Context) { ctx.Watch(who) })
}

func wantTerminated(t *testing.T, c *collected, who *actor.PID, why actor.TerminatedReason) {
	t.Helper()
	got := c.Take()
	if len(got) != 1 {
		t.Fatalf("got %v, want one Terminated", got)
	}
	end, ok := got[0].(*actor.Terminated)
	if !ok || !end.Who.Equal(who) || end.Why != why {
		t.Fatalf("got %v, want the end of %v: %v", got[0], who, why)
	}
}

func TestWatch(t *testing.T) {
	w, a, b := pair(t)
	watcher := a.collect("watcher")
	b.collect("target")

	watchFrom(a, watcher, b.at("nobody"))
	w.runFor(time.Second)
	wantTerminated(t, watcher, b.at("nobody"), actor.TerminatedReason_NotFound)

	watchFrom(a, watcher, b.at("target"))
	w.runFor(time.Second)
	a.Root.Stop(b.at("target"))
	w.runFor(time.Second)
	wantTerminated(t, watcher, b.at("target"), actor.TerminatedReason_Stopped)

	poisoned := b.collect("poisoned")
	watchFrom(a, watcher, b.at("poisoned"))
	a.Root.Send(b.at("poisoned"), text("last"))
	a.Root.Poison(b.at("poisoned"))
	w.runFor(time.Second)
	wantTerminated(t, watcher, b.at("poisoned"), actor.TerminatedReason_Stopped)
	if len(poisoned.Take()) != 1 {
		t.Fatal("poison overtook the message before it")
	}

	b.collect("unwatched")
	watchFrom(a, watcher, b.at("unwatched"))
	a.do(watcher, func(ctx actor.Context) { ctx.Unwatch(b.at("unwatched")) })
	w.runFor(time.Second)
	b.Root.Stop(b.at("unwatched"))
	w.runFor(time.Second)
	if got := watcher.Take(); len(got) != 0 {
		t.Fatalf("an unwatched end was told: %v", got)
	}
}

func TestWatchOutlivesAReconnect(t *testing.T) {
	for _, lost := range []string{"outgoing", "incoming", "incoming, with what was on its way"} {
		t.Run(lost, func(t *testing.T) {
			w, a, b := pair(t)
			watcher := a.collect("watcher")
			b.collect("target")
			watchFrom(a, watcher, b.at("target"))
			w.runFor(time.Second)
			// The target ends while the way back is broken: its Terminated is lost for good.
			from, to := a, b
			if lost != "outgoing" {
				from, to = b, a
			}
			if lost != "outgoing" && lost != "incoming" {
				b.Root.Stop(b.at("target"))
				w.runFor(w.latency / 2)
			}
			w.breakConns(from, to, transport.KindMain)
			b.Root.Stop(b.at("target"))
			w.settle()
			w.runFor(5 * time.Second)
			got := watcher.Take()
			if len(got) != 1 || !got[0].(*actor.Terminated).Who.Equal(b.at("target")) {
				t.Fatalf("got %v, want one Terminated", got)
			}
		})
	}
}

// Only one of the two nodes gives the other up, as when the other was frozen and has missed the verdict.
func TestWatchesEndOnBothSides(t *testing.T) {
	w, a, b := pair(t)
	room, session := a.collect("room"), b.collect("session")
	watchFrom(a, room, b.at("session"))
	watchFrom(b, session, a.at("room"))
	w.runFor(time.Second)
	a.Root.Send(a.remote.manager, &actors.PeerLiveness{NodeID: 2, Address: "b:1", DeadGeneration: 1})
	w.runFor(10 * time.Second)
	wantTerminated(t, room, b.at("session"), actor.TerminatedReason_AddressTerminated)
	wantTerminated(t, session, a.at("room"), actor.TerminatedReason_AddressTerminated)

	a.Root.Send(a.remote.manager, &actors.PeerLiveness{NodeID: 2, Address: "b:1", Alive: true})
	watchFrom(b, session, a.at("room"))
	w.runFor(time.Second)
	w.breakConns(b, a, transport.KindMain)
	w.runFor(10 * time.Second)
	if got := session.Take(); len(got) != 0 {
		t.Fatalf("a new watch of the same actor has ended: %v", got)
	}
	a.Root.Stop(room.pid)
	w.runFor(time.Second)
	wantTerminated(t, session, a.at("room"), actor.TerminatedReason_Stopped)
}

// The peer repeats its watches when it accepts the new connection, and they overtake its HelloAck.
func TestWatchesThatAreRepeatedEarlyEnd(t *testing.T) {
	w, a, b := pair(t)
	a.collect("room")
	gone, session, other := a.collect("gone"), b.collect("session"), b.collect("other")
	watchFrom(b, session, a.at("room"))
	watchFrom(b, other, a.at("gone"))
	w.runFor(time.Second)
	w.cut[[2]string{a.transport.address, b.transport.address}] = true
	for _, c := range a.transport.conns {
		if c.dialed { // after a loss without a code, the peer would renew its own connection and repeat its watches again
			c.Close(transport.CodeSuperseded, "the test ends it")
		}
	}
	w.runFor(30 * time.Second)
	a.Root.Stop(gone.pid)
	for _, c := range b.transport.conns {
		c.delay = -w.latency / 2
	}
	clear(w.cut)
	w.runFor(time.Minute)
	wantTerminated(t, session, a.at("room"), actor.TerminatedReason_AddressTerminated)
	wantTerminated(t, other, a.at("gone"), actor.TerminatedReason_NotFound)
}

// A peer that was given up and is back repeats its watches as soon as its own connection is open. The answer must not be refused.
func TestAnswerToARepeatedWatchIsNotRefused(t *testing.T) {
	w, a, b := pair(t)
	watcher := a.collect("watcher")
	b.collect("target")
	watchFrom(a, watcher, b.at("target"))
	w.runFor(time.Second)
	b.remote.core.Peers.Get(a.transport.address).MarkUnreachable(delivery.DropUnreachable)
	watchFrom(a, watcher, b.at("nobody"))
	w.runFor(time.Second)
	wantTerminated(t, watcher, b.at("nobody"), actor.TerminatedReason_NotFound)
}

func TestCrashedPeerEndsWatchesAndRequests(t *testing.T) {
	w, a, b := pair(t)
	events := a.collect("events")
	a.do(events, func(ctx actor.Context) { ctx.Request(a.remote.manager, &actors.SubscribePeers{}) })
	watcher := a.collect("watcher")
	b.collect("silent")
	watchFrom(a, watcher, b.at("silent"))
	future := a.Root.RequestFuture(b.at("silent"), text("?"), time.Hour)
	w.runFor(time.Second)
	if up := events.Take(); len(up) != 1 || up[0].(*actors.PeerUp).Peer.NodeID != 2 {
		t.Fatalf("events: %v", up)
	}
	b.crash()
	w.runFor(10 * time.Millisecond)
	if _, err := future.Result(); !errors.Is(err, actor.ErrDeadLetter) {
		t.Fatalf("the request in flight: %v", err)
	}
	if down := events.Take(); len(down) != 1 || down[0].(*actors.PeerDown).Peer.NodeID != 2 {
		t.Fatalf("events: %v", down)
	}
	if got := watcher.Take(); len(got) != 0 {
		t.Fatalf("the watch ended before the reconnect failed: %v", got)
	}
	w.runFor(quictransport.DialDeadline + time.Second)
	wantTerminated(t, watcher, b.at("silent"), actor.TerminatedReason_AddressTerminated)

	// While it is down, everything fails at once.
	watchFrom(a, watcher, b.at("silent"))
	w.settle()
	wantTerminated(t, watcher, b.at("silent"), actor.TerminatedReason_AddressTerminated)
	future = a.Root.RequestFuture(b.at("silent"), text("?"), time.Hour)
	w.settle()
	if _, err := future.Result(); !errors.Is(err, actor.ErrDeadLetter) {
		t.Fatalf("a request to a peer that is down: %v", err)
	}
}

func TestRestartedPeer(t *testing.T) {
	w, a, b := pair(t)
	watcher := a.collect("watcher")
	b.collect("target")
	watchFrom(a, watcher, b.at("target"))
	w.runFor(time.Second)
	b.crash()
	w.runFor(time.Minute)
	watcher.Take()

	b = w.start("b:1", worldIdentity(2, 2))
	got := b.collect("target")
	dials := a.transport.dials
	// Its first Hello ends the back-off here.
	b.Root.Send(a.at("watcher"), text("I am back"))
	w.runFor(20 * time.Millisecond)
	if a.transport.dials != dials+1 {
		t.Fatalf("dialed %d times after a Hello came in, want once", a.transport.dials-dials)
	}
	a.Root.Send(b.at("target"), text("welcome"))
	w.runFor(20 * time.Millisecond)
	if len(watcher.Take()) != 1 || len(got.Take()) != 1 {
		t.Fatal("messages did not arrive after the restart")
	}
}

func TestAPeerThatIsBackIsAnswered(t *testing.T) {
	w, a, b := pair(t)
	a.collect("echo", func(ctx actor.Context) { ctx.Respond(text("yes")) })
	a.Root.Send(b.at("x"), text("hello"))
	w.runFor(time.Second)
	b.crash()
	w.runFor(time.Minute)
	b = w.start("b:1", worldIdentity(2, 2))
	// The question comes before this side has a connection of its own again.
	asker := b.collect("asker")
	b.do(asker, func(ctx actor.Context) { ctx.Request(a.at("echo"), text("anybody?")) })
	w.runFor(50 * time.Millisecond)
	if len(asker.Take()) != 1 {
		t.Fatal("the answer to a peer that is back was turned away")
	}
}

func TestNewGenerationEndsWatchesAtOnce(t *testing.T) {
	w, a, b := pair(t)
	watcher := a.collect("watcher")
	b.collect("target")
	watchFrom(a, watcher, b.at("target"))
	w.runFor(time.Second)
	// The old process vanishes unnoticed, and another generation takes its place.
	b.transport.down = true
	b = w.start("b:1", worldIdentity(2, 2))
	b.collect("target")
	b.Root.Send(a.at("watcher"), text("hello"))
	w.runFor(time.Second)
	var ended int
	for _, m := range watcher.Take() {
		if end, ok := m.(*actor.Terminated); ok && end.Why == actor.TerminatedReason_AddressTerminated {
			ended++
		}
	}
	if ended != 1 {
		t.Fatalf("watchers were told %d times, want once", ended)
	}
	// And the older generation is not let in again.
	stale := w.start("c:1", worldIdentity(3, 1))
	hello := stale.remote.core.Hello()
	hello.NodeId, hello.Address, hello.DirectoryId[0] = 2, "b:1", 2
	stale.transport.node = 2
	conn := dialRaw(w, stale, a)
	conn.SendConnMessage(wire.EncodeHello(hello))
	w.runFor(time.Second)
	if conn.err == nil || transport.CloseErrorOf(conn.err).Code != transport.CodeStale {
		t.Fatalf("an older generation: %v", conn.err)
	}
}

// rawConn is a connection that no session handles at its dialing end.
type rawConn struct {
	*memConn
	err error
}

type rawHandler struct {
	transport.Handler
	raw *rawConn
}

func (h *rawHandler) Dialed(_ uint64, c transport.Conn)  { h.raw.memConn = c.(*memConn) }
func (h *rawHandler) ConnMessage(transport.Conn, []byte) {}

func (h *rawHandler) Closed(c transport.Conn, err error) {
	if h.raw.memConn == c {
		h.raw.err = err
		return
	}
	h.Handler.Closed(c, err)
}

func dialRaw(w *world, from, to *worldNode) *rawConn {
	raw := &rawConn{}
	from.transport.handler = &rawHandler{from.transport.handler, raw}
	from.transport.Dial(1<<40, transport.KindMain, to.transport.address, 0)
	w.runFor(10 * time.Millisecond)
	return raw
}

func TestNoHelloIsClosed(t *testing.T) {
	w, a, b := pair(t)
	conn := dialRaw(w, a, b)
	w.runFor(helloDeadline + time.Second)
	if conn.err == nil || transport.CloseErrorOf(conn.err).Code != transport.CodeTimeout {
		t.Fatalf("got %v", conn.err)
	}
	if n := len(w.nodes["b:1"].remote.core.Peers.All()); n != 0 {
		t.Fatalf("%d peers are left", n)
	}
}

func TestBackoffGrowsAndAnUnwantedPeerIsForgotten(t *testing.T) {
	w := newWorld(t)
	a := w.start("a:1", worldIdentity(1, 1))
	a.Root.Send(actor.NewPID("nowhere:1", "x"), text("lost"))
	w.runFor(quictransport.DialDeadline + 60*time.Millisecond)
	if a.transport.dials != 2 {
		t.Fatalf("dialed %d times, want the second within 50 ms of the first failure", a.transport.dials)
	}
	w.runFor(10 * time.Minute)
	if a.transport.dials > 14 || a.remote.core.Peers.Find("nowhere:1") != nil {
		t.Fatalf("dialed %d times and did not forget the peer", a.transport.dials)
	}
}

func TestResolve(t *testing.T) {
	w, a, b := pair(t)
	w.nodes["alias:1"], w.nodes["alias:2"] = b, b
	asker, events := a.collect("asker"), a.collect("events")
	a.do(events, func(ctx actor.Context) { ctx.Request(a.remote.manager, &actors.SubscribePeers{}) })
	for _, c := range []struct {
		address string
		node    uint64
		err     string
	}{
		{"b:1", 2, ""},
		{"alias:1", 2, ""},
		{"alias:2", 2, ""},
		{"2@b:1", 2, ""},
		{"3@b:1", 0, "node 3 was expected"},
		{"a:1", 1, ""},
		{"nowhere:1", 0, "timeout"},
		{"nonsense", 0, "host:port"},
	} {
		a.do(asker, func(ctx actor.Context) { ctx.Request(a.remote.manager, &actors.Resolve{Address: c.address}) })
		w.runFor(quictransport.DialDeadline + time.Second)
		got := asker.Take()
		if len(got) != 1 {
			t.Fatalf("%s: %v", c.address, got)
		}
		r := got[0].(*actors.Resolved)
		switch {
		case c.err != "" && (r.Err == nil || !strings.Contains(r.Err.Error(), c.err)):
			t.Errorf("%s: got %v, want an error with %q", c.address, r.Err, c.err)
		case c.err == "" && (r.Err != nil || r.Peer.NodeID != c.node):
			t.Errorf("%s: got %v, %v", c.address, r.Peer, r.Err)
		}
	}

	// Asking under another name does not touch the session that stands.
	if got := events.Take(); len(got) != 1 || got[0].(*actors.PeerUp).Peer.NodeID != 2 {
		t.Fatalf("events: %v", got)
	}

	// What is sent to an alias arrives, and a watch there is answered in its spelling.
	got := b.collect("x")
	a.Root.Send(actor.NewPID("alias:1", "x"), text("by alias"))
	watchFrom(a, asker, actor.NewPID("alias:1", "x"))
	w.runFor(time.Second)
	if len(got.Take()) != 1 {
		t.Fatal("nothing came under the alias")
	}
	b.Root.Stop(got.pid)
	w.runFor(time.Second)
	wantTerminated(t, asker, actor.NewPID("alias:1", "x"), actor.TerminatedReason_Stopped)
}

func TestVerdict(t *testing.T) {
	w, a, b := pair(t)
	watcher := a.collect("watcher")
	b.collect("x")
	watchFrom(a, watcher, b.at("x"))
	w.runFor(time.Second)
	a.Root.Send(a.remote.manager, &actors.PeerLiveness{NodeID: 2, Address: "b:1"})
	w.runFor(time.Second)
	if got := watcher.Take(); len(got) != 0 {
		t.Fatalf("a report closed a connection that works: %v", got)
	}
	b.crash()
	w.runFor(20 * time.Second)
	wantTerminated(t, watcher, b.at("x"), actor.TerminatedReason_AddressTerminated)
	dials := a.transport.dials
	w.runFor(time.Minute)
	if a.transport.dials != dials {
		t.Fatal("a dead peer is dialed")
	}
	b = w.start("b:1", worldIdentity(2, 2))
	a.Root.Send(a.remote.manager, &actors.PeerLiveness{NodeID: 2, Address: "b:1", Alive: true})
	w.runFor(time.Second)
	if a.transport.dials != dials+1 {
		t.Fatalf("dialed %d times after it came back", a.transport.dials-dials)
	}
	b.crash()
	w.runFor(time.Minute)
	a.Root.Send(a.remote.manager, &actors.PeerLiveness{NodeID: 2, Address: "b:1"})
	w.runFor(deadPeerKept + time.Minute)
	if a.remote.core.Peers.Find("b:1") != nil {
		t.Fatal("a dead peer is kept for ever")
	}
}

// A peer that returns may not know this node, and then only this node's messages can bring them together.
func TestMessagesDialADeadPeerWheneverTheVerdictCame(t *testing.T) {
	const interval = 100 * time.Millisecond
	for verdictAfter := time.Duration(0); verdictAfter < 30*time.Second; verdictAfter += 700 * time.Millisecond {
		w, a, b := pair(t)
		sendFor := func(d time.Duration) {
			for range d / interval {
				a.Root.Send(b.at("x"), text("a vote"))
				w.runFor(interval)
			}
		}
		sendFor(time.Second)
		b.crash()
		sendFor(verdictAfter)
		a.Root.Send(a.remote.manager, &actors.PeerLiveness{NodeID: 2, Address: "b:1", DeadGeneration: 1})
		w.settle()
		got := w.start("b:1", worldIdentity(2, 2)).collect("x")
		sendFor(backoffLongest + quictransport.DialDeadline)
		if len(got.Take()) == 0 {
			t.Errorf("nothing arrives if the verdict came %v after the crash", verdictAfter)
		}
	}
}

// The membership notices a death long before the transport does. Requests to the dead process fail then.
func TestVerdictEndsWhatWaits(t *testing.T) {
	w, a, b := pair(t)
	b.collect("x")
	watcher, asker := a.collect("watcher"), a.collect("asker")
	watchFrom(a, watcher, b.at("x"))
	var lost []error
	a.do(asker, func(ctx actor.Context) {
		actors.Ask(ctx, b.at("x"), text("?"), time.Hour, func(_ any, err error) { lost = append(lost, err) })
	})
	w.runFor(time.Second)
	a.Root.Send(a.remote.manager, &actors.PeerLiveness{NodeID: 2, Address: "b:1", DeadGeneration: 0}) // it leaves
	w.runFor(time.Second)
	if got := watcher.Take(); len(got)+len(lost) != 0 {
		t.Fatalf("a member that leaves was cut off: %v, %v", got, lost)
	}
	b.transport.down = true // it is killed, and nothing tells the transport of a
	a.Root.Send(a.remote.manager, &actors.PeerLiveness{NodeID: 2, Address: "b:1", DeadGeneration: 1})
	w.settle()
	wantTerminated(t, watcher, b.at("x"), actor.TerminatedReason_AddressTerminated)
	if len(lost) != 1 || !errors.Is(lost[0], actors.ErrLost) {
		t.Fatalf("the request ended with %v, want one unknown outcome", lost)
	}
	// Who sends to it now is told at once, and it is dialed as long as somebody does.
	future := a.Root.RequestFuture(b.at("x"), text("?"), time.Hour)
	w.settle()
	if _, err := future.Result(); !errors.Is(err, actor.ErrDeadLetter) {
		t.Fatalf("a request to a dead peer ended with %v", err)
	}
	delete(w.nodes, "b:1")
	for range 600 {
		a.Root.Send(b.at("x"), text("raft"))
		w.runFor(100 * time.Millisecond)
	}
	b = w.start("b:1", worldIdentity(2, 1))
	got := b.collect("x")
	for range 10 * int((backoffLongest+quictransport.DialDeadline)/time.Second) {
		a.Root.Send(b.at("x"), text("raft"))
		w.runFor(100 * time.Millisecond)
	}
	if len(got.Take()) == 0 {
		t.Fatal("a dead peer that somebody sends to is not dialed")
	}
}

// When one peer is reachable again, the network may be back, so the other peers are tried at once, including dead ones.
func TestPeersAreTriedAgainWhenOneIsBack(t *testing.T) {
	w, a, b := pair(t)
	c := w.start("c:1", worldIdentity(3, 1))
	heard := signalsOf(w, a)
	a.Root.Send(b.at("x"), text("hello"))
	a.Root.Send(c.at("x"), text("hello"))
	w.runFor(time.Second)
	wantSignals(t, heard, 1, 1)
	for _, peer := range []string{"b:1", "c:1"} {
		w.cut[[2]string{"a:1", peer}], w.cut[[2]string{peer, "a:1"}] = true, true
	}
	a.Root.Send(a.remote.manager, &actors.PeerLiveness{NodeID: 2, Address: "b:1", DeadGeneration: 1})
	a.Root.Send(a.remote.manager, &actors.PeerLiveness{NodeID: 3, Address: "c:1", DeadGeneration: 1})
	c.Root.Send(c.remote.manager, &actors.PeerLiveness{NodeID: 1, Address: "a:1", DeadGeneration: 1}) // so that c does not dial a by itself
	w.runFor(time.Minute)
	wantSignals(t, heard, -1, -1)
	clear(w.cut)
	b.Root.Send(a.at("x"), text("anybody?"))
	w.runFor(backoffLongest + quictransport.DialDeadline)
	wantSignals(t, heard, 1, 1)
}

// A dial that began while the network was cut runs until its deadline. It is replaced as soon as another peer connects.
func TestDialThatBeganDuringACutIsReplaced(t *testing.T) {
	for offset := time.Duration(0); offset < quictransport.DialDeadline; offset += 700 * time.Millisecond {
		w, a, b := pair(t)
		c := w.start("c:1", worldIdentity(3, 1))
		heard := signalsOf(w, a)
		for _, peer := range []*worldNode{b, c} {
			a.Root.Send(peer.at("x"), text("hello"))
		}
		w.runFor(time.Second)
		wantSignals(t, heard, 1, 1)
		for _, peer := range []string{"b:1", "c:1"} {
			w.cut[[2]string{"a:1", peer}], w.cut[[2]string{peer, "a:1"}] = true, true
		}
		w.breakConns(a, b, transport.KindMain)
		w.breakConns(a, c, transport.KindMain)
		w.runFor(time.Minute + offset)
		wantSignals(t, heard, -1, -1)
		clear(w.cut)
		w.start("d:1", worldIdentity(4, 1)).Root.Send(a.at("x"), text("anybody?"))
		w.runFor(time.Second)
		wantSignals(t, heard, 1, 1, 1)
	}
}

func TestDialUnderWayIsNotWaitedFor(t *testing.T) {
	w, a, b := pair(t)
	a.collect("echo", func(ctx actor.Context) { ctx.Respond(text("yes")) })
	b.crash()
	a.Root.Send(b.at("x"), text("hello")) // its dial ends at the deadline, even if a node listens there by then
	w.runFor(quictransport.DialDeadline / 2)
	b = w.start("b:1", worldIdentity(2, 2))
	asker := b.collect("asker")
	b.do(asker, func(ctx actor.Context) { ctx.Request(a.at("echo"), text("anybody?")) })
	w.runFor(quictransport.DialDeadline / 10)
	if len(asker.Take()) != 1 {
		t.Fatal("a peer that came in waits until a dial that began before it was there has failed")
	}
	w.runFor(quictransport.DialDeadline)
	b.do(asker, func(ctx actor.Context) { ctx.Request(a.at("echo"), text("still?")) })
	w.runFor(time.Second)
	if len(asker.Take()) != 1 {
		t.Fatal("the failure of the old dial ended the new connection")
	}
}

func TestVerdictOnAFormerLife(t *testing.T) {
	w, a, b := pair(t)
	a.collect("echo", func(ctx actor.Context) { ctx.Respond(text("yes")) })
	a.Root.Send(b.at("x"), text("hello"))
	w.runFor(time.Second)
	b.crash()
	w.runFor(time.Minute)
	w.cut[[2]string{"a:1", "b:1"}] = true // a can't dial yet
	b = w.start("b:1", worldIdentity(2, 2))
	asker := b.collect("asker")
	ask := func() { b.do(asker, func(ctx actor.Context) { ctx.Request(a.at("echo"), text("anybody?")) }) }
	ask()
	w.runFor(50 * time.Millisecond)
	a.Root.Send(a.remote.manager, &actors.PeerLiveness{NodeID: 2, Address: "b:1"})
	w.runFor(20 * time.Second)
	delete(w.cut, [2]string{"a:1", "b:1"})
	w.runFor(10 * time.Second)
	asker.Take()
	ask()
	w.runFor(time.Second)
	if len(asker.Take()) != 1 {
		t.Fatal("a peer whose connection stands is never dialed, because its former life was declared dead")
	}
}

func TestRenewLosesNothing(t *testing.T) {
	w, a, b := pair(t, WithConnectionAge(time.Second))
	got := b.collect("x")
	events := a.collect("events")
	a.do(events, func(ctx actor.Context) { ctx.Request(a.remote.manager, &actors.SubscribePeers{}) })
	const n = 5000
	for i := range n {
		a.Root.Send(b.at("x"), wrapperspb.UInt64(uint64(i)))
		w.runFor(time.Millisecond)
	}
	w.runFor(time.Second)
	msgs := got.Take()
	if len(msgs) != n {
		t.Fatalf("%d of %d arrived", len(msgs), n)
	}
	for i, m := range msgs {
		if m.(*wrapperspb.UInt64Value).Value != uint64(i) {
			t.Fatalf("message %d is %v", i, m)
		}
	}
	if a.transport.dials < 4 {
		t.Fatalf("renewed %d times", a.transport.dials-1)
	}
	for _, e := range events.Take() {
		if _, down := e.(*actors.PeerDown); down {
			t.Fatal("a renewal is no loss")
		}
	}
}

func TestDrain(t *testing.T) {
	w, a, b := pair(t)
	got := b.collect("x")
	a.Root.Send(b.at("x"), text("first"))
	w.runFor(time.Second)
	for range 1000 {
		a.Root.Send(b.at("x"), text("queued"))
	}
	asker := a.collect("asker")
	a.do(asker, func(ctx actor.Context) { ctx.Request(a.remote.manager, &Drain{Timeout: time.Second}) })
	w.runFor(50 * time.Millisecond)
	r := asker.Take()
	if len(r) != 1 || *r[0].(*Drained) != (Drained{Peers: 1}) {
		t.Fatalf("drained: %v", texts(r))
	}
	if n := len(got.Take()); n != 1001 {
		t.Fatalf("%d of 1001 arrived", n)
	}
}

// The connections of two nodes are independent, and the one from the draining node may be the slower.
func TestWatcherReadsAllOfADrainingNode(t *testing.T) {
	w, a, b := pair(t)
	watched, watcher := a.collect("x"), b.collect("watcher")
	a.Root.Send(b.at("watcher"), text("hello"))
	b.do(watcher, func(ctx actor.Context) { ctx.Watch(a.at("x")) })
	w.runFor(time.Second)
	watcher.Take()
	for _, c := range a.transport.conns {
		c.delay = 20 * time.Millisecond
	}
	a.Root.Stop(watched.pid)
	w.settle()
	asker := a.collect("asker")
	a.do(asker, func(ctx actor.Context) { ctx.Request(a.remote.manager, &Drain{Timeout: time.Second}) })
	w.runFor(100 * time.Millisecond)
	if r := asker.Take(); len(r) != 1 || *r[0].(*Drained) != (Drained{Peers: 1}) {
		t.Fatalf("drained: %v", texts(r))
	}
	if got := watcher.Take(); len(got) != 1 || got[0].(*actor.Terminated).GetWhy() != actor.TerminatedReason_Stopped {
		t.Fatalf("the watcher got %v, want that the actor has stopped", texts(got))
	}
}

func TestDatagramsDoNotWaitForABackoff(t *testing.T) {
	w, a, b := pair(t)
	got := b.collect("x")
	a.Root.Send(b.at("x"), text("hello"))
	w.runFor(time.Second)
	got.Take()
	b.crash()
	w.runFor(time.Minute)
	// It is back and says nothing; the stream connections here wait for their backoff.
	b = w.start("b:1", worldIdentity(2, 2))
	got = b.collect("x")
	actors.Send(actors.Datagram, a.Root, b.at("x"), text("probe"))
	w.runFor(20 * time.Millisecond)
	if len(got.Take()) != 1 {
		t.Fatal("the probe waited")
	}
}

func TestAnAliasEndsWithItsPeer(t *testing.T) {
	w, a, b := pair(t)
	w.nodes["alias:1"] = b
	got := b.collect("x")
	alias := actor.NewPID("alias:1", "x")
	a.Root.Send(alias, text("hello"))
	w.runFor(time.Second)
	b.crash()
	delete(w.nodes, "alias:1")
	w.runFor(time.Hour)
	if len(got.Take()) != 1 || a.remote.core.Peers.Find("b:1") != nil {
		t.Fatal("the peer was not forgotten")
	}
	c := w.start("c:1", worldIdentity(3, 1))
	w.nodes["alias:1"] = c
	got = c.collect("x")
	a.Root.Send(alias, text("hello"))
	w.runFor(time.Second)
	if len(got.Take()) != 1 {
		t.Fatal("the address does not reach who lives there now")
	}
}

// Node 2 was known at c:1 and is now at b:1, an alias until then, and node 3 took c:1. What is sent to b:1 reaches node 2, whichever of the two shows up first.
func TestAnAliasEndsWhenItsNodeMoves(t *testing.T) {
	for _, order := range []string{"node 2 first", "node 3 first", "node 3 alone", "the membership alone"} {
		t.Run(order, func(t *testing.T) {
			w := newWorld(t)
			a, old := w.start("a:1", worldIdentity(1, 1)), w.start("c:1", worldIdentity(2, 1))
			w.nodes["b:1"] = old
			got, to := old.collect("x"), actor.NewPID("b:1", "x")
			for range 2 {
				a.Root.Send(to, text("hello"))
				w.runFor(time.Second)
				if len(got.Take()) != 1 {
					t.Fatal("nothing came under the alias")
				}
			}
			old.crash()
			moved := func() {
				n := w.start("b:1", worldIdentity(2, 2))
				got = n.collect("x")
				switch order {
				case "node 2 first", "node 3 first":
					n.Root.Send(a.at("x"), text("here"))
				case "the membership alone":
					a.Root.Send(a.remote.manager, &actors.PeerLiveness{NodeID: 2, Address: "b:1", Alive: true})
				}
				w.runFor(time.Second)
				if info := a.remote.core.Peers.Find("b:1").Session.Info.Load(); strings.HasSuffix(order, "first") && (info == nil || info.NodeID != 2) {
					t.Errorf("at b:1 is %v, want node 2", info)
				}
			}
			if order == "node 2 first" {
				moved()
			}
			if order != "the membership alone" {
				w.start("c:1", worldIdentity(3, 1)).Root.Send(a.at("x"), text("here"))
				w.runFor(time.Second)
			}
			if order != "node 2 first" {
				moved()
			}
			a.Root.Send(to, text("hello"))
			w.runFor(time.Second)
			if len(got.Take()) != 1 {
				t.Fatal("what was sent to node 2 did not reach it")
			}
		})
	}
}

func TestAPeerThatComesDuringTheStart(t *testing.T) {
	w := newWorld(t)
	a := w.start("a:1", worldIdentity(1, 1))
	a.Root.Send(actor.NewPID("b:1", "x"), text("early"))
	b := w.startWith("b:1", worldIdentity(2, 1), func() { w.runFor(10 * time.Millisecond) })
	got := b.collect("x")
	w.runFor(10 * time.Millisecond)
	if len(got.Take()) != 1 || a.logs.FilterMessage("peer refused").Len() != 0 {
		t.Fatal("a peer that came before this node knew its addresses was turned away")
	}
}
