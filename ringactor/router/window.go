package router

import (
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
)

// Patient requests can fill a partition's window and its limit for a long time. The leader shares its turns among the
// classes of timeouts, but only among the requests that reach it. So the router keeps room for the other classes.

// maxWindows bounds the requests that all classes together have sent since the oldest open one, in windows. The
// partition has to remember their answers.
const maxWindows = 4

// passing returns the requests that may be sent although the window is full. Each class has a window of its own, but
// the requests to a key keep their order.
func (p *durableRoute) passing(now time.Duration) (passing []*request) {
	if !p.mixed || p.next == len(p.open) {
		return nil
	}
	window := Limit{p.r.low.Int(lowered.RequestsInFlight, maxInFlight), maxInFlightBytes}
	var used [loadshedding.Classes]Limit
	room, mixed := maxWindows*window.Requests, false
	for i, q := range p.open {
		mixed = mixed || q.class != p.open[0].class
		if i < p.next || q.stream == p.stream {
			room--
			used[q.class].Requests++
			if !q.answered {
				used[q.class].Bytes += q.bytes
			}
		}
	}
	p.mixed = mixed
	held := map[string]bool{} // contains only the keys of requests that fit
	for _, q := range p.open[p.next:] {
		if p.isToBeSent(q, now) && !used[q.class].exceeds(window, q) {
			held[q.key] = false
		}
	}
	if len(held) == 0 {
		return nil
	}
	for _, q := range p.open[p.next:] {
		switch isHeld, fits := held[q.key]; {
		case !fits || isHeld || !p.isToBeSent(q, now):
		case len(passing) >= room || used[q.class].exceeds(window, q):
			held[q.key] = true
		default:
			used[q.class].add(q)
			passing = append(passing, q)
		}
	}
	return passing
}

// hasRoom reports whether a request fits below a limit. A class that has few requests waiting may exceed the limit
// by an eighth.
func (r *router) hasRoom(used, most Limit, q *request) bool {
	if !used.exceeds(most, q) {
		return true
	}
	return !used.exceeds(Limit{most.Requests + most.Requests/8, most.Bytes + most.Bytes/8}, q) &&
		!r.byClass[q.class].exceeds(Limit{most.Requests / 16, most.Bytes / 16}, q)
}

// noteEcho measures the round trip to the leader. The estimate rises slowly, because one late message says little.
func (p *partitionRoute) noteEcho(echoUs int64, now time.Duration) {
	if took := now - time.Duration(echoUs)*time.Microsecond; echoUs != 0 && took >= 0 {
		p.roundTrip = min(took, p.roundTrip+(took-p.roundTrip)/4)
	}
}
