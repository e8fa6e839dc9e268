package remote

import (
	"testing"
	"time"
)

// A node dials again when its peer connects. On a long link its first attempt is still under way then, and must count.
func TestDialingAgainKeepsTheFirstAttempt(t *testing.T) {
	const oneWay = 150 * time.Millisecond
	w := newWorld(t)
	w.latency = oneWay
	a, b := w.start("a:1", worldIdentity(1, 1)), w.start("b:1", worldIdentity(2, 1))
	a.collect("x")
	got := b.collect("x")
	b.Root.Send(a.at("x"), text("from b"))
	w.runFor(3 * oneWay / 2)
	a.Root.Send(b.at("x"), text("from a"))
	w.runFor(5*oneWay + oneWay/2) // the handshake, the Hello with its answer, and the message
	if all := got.Take(); len(all) != 1 || a.transport.dials != 2 {
		t.Fatalf("got %v after %d dials, want the message after 2", all, a.transport.dials)
	}
	w.runFor(time.Second)
	a.Root.Send(b.at("x"), text("later"))
	w.runFor(2 * oneWay)
	if all := got.Take(); len(all) != 1 || a.transport.dials != 2 {
		t.Fatalf("got %v after %d dials: the spare connection has disturbed the first", all, a.transport.dials)
	}
}
