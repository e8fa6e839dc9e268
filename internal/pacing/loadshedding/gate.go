package loadshedding

import (
	"math"
	"time"
)

const (
	firstWindow, minWindow, maxWindow = 16, 8, 4096
	// hurriedWindow is the smallest window while callers with short timeouts need short queues.
	hurriedWindow = 4
	// queueTime is for how long the work that has passed a Gate should wait at its servers.
	queueTime = shortWait / 2
	// maxDistance limits how far a Gate raises its estimate of the distance. Gates that share servers
	// would otherwise take each other's queues for distance, and lengthen them without an end.
	maxDistance = 300 * time.Millisecond
	// ProposalWindow is the MinWindow of a gate in front of a Raft group.
	ProposalWindow = 32
	// MaxTickets is how many tickets may wait at a Gate.
	MaxTickets = 16 << 10
)

// A Gate admits work that its servers can't refuse for themselves. A proposal can't be taken back once it is in
// a log. And if each server of a query refused another part of a flood, almost no query would get all of its answers.
//
// The gate lets only so much work through that the servers' queues stay short, and judges what waits
// with one [Line], in an [Order]. Its zero value is ready.
type Gate struct {
	// MinWindow raises the number of tickets that may run, for servers that work in batches. Only callers with short
	// timeouts lower it again.
	MinWindow int

	waiting Order
	passed  int           // tickets that haven't left yet
	window  int           // the limit for passed
	fastest time.Duration // the least time that work has taken, which stands for the distance

	// unloaded is like fastest, but rises only while very few tickets run, whatever MinWindow says.
	unloaded time.Duration
	// shortest is the shortest recent timeout, which counts until shortestUntil.
	shortest, shortestUntil time.Duration
	// tooShort is the longest time for which a ticket has run in vain since the last success.
	tooShort time.Duration
}

// A Ticket is one piece of work at a [Gate].
type Ticket struct {
	Timeout time.Duration
	// Decide is called at most once. It may call [Gate.Leave].
	Decide func(admitted bool)

	place  Place
	since  time.Duration // it has been waiting, or running
	beside int           // the tickets that were running once it had passed
	passed bool
}

// Enter queues a ticket. Whatever is decided, it must [Gate.Leave].
func (g *Gate) Enter(t *Ticket, now time.Duration) {
	if g.waiting.Len() >= MaxTickets {
		t.Decide(false)
		return
	}
	if g.window == 0 {
		g.window = max(firstWindow, g.MinWindow)
	}
	if t.Timeout >= shortWait && (t.Timeout <= g.shortest || now >= g.shortestUntil) {
		g.shortest, g.shortestUntil = t.Timeout, now+proofTime
	}
	t.since, t.place.Waiter = now, t
	g.waiting.Add(&t.place, now, t.Timeout)
	g.advance(now)
}

// Leave ends a ticket's work or its wait. Only work that has succeeded says how fast the servers are.
func (g *Gate) Leave(t *Ticket, succeeded bool, now time.Duration) {
	if !t.passed {
		g.waiting.Remove(&t.place)
		return
	}
	g.passed--
	took, least := now-t.since, max(minWindow, g.MinWindow)
	if succeeded {
		g.tooShort = 0
		// If the window has shrunk meanwhile, the next ticket will be faster.
		g.waiting.Line.Answered(min(took, max(took*time.Duration(g.window)/time.Duration(t.beside), g.unloaded)))
		if g.unloaded == 0 || took < g.unloaded {
			g.unloaded = took
		} else if t.beside <= hurriedWindow {
			g.unloaded += (took - g.unloaded) / 8
		}
		if g.fastest == 0 || took < g.fastest {
			g.fastest = took
		} else if t.beside <= least { // this gate has caused no queue, so a server has moved away or has become slower
			g.fastest += max(min(took, maxDistance)-g.fastest, 0) / 8
		}
	} else if took < stallTime {
		g.tooShort = max(g.tooShort, took)
	}
	// Nobody can overtake at the servers, so their queues must also be short enough for the least patient caller.
	// That caller may wait as long again for a place in the window.
	bearable := max(g.shortest/4, g.unloaded+g.unloaded/4+time.Microsecond) // rounded up, so that hurriedWindow can grow
	// A smaller window costs throughput, so it is only for a line that this caller could hardly wait out.
	wholeLine := took * time.Duration(g.passed+1+g.waiting.Len()) / time.Duration(t.beside)
	if now >= g.shortestUntil || !succeeded || wholeLine < g.shortest*3/4 {
		bearable = math.MaxInt64
	}
	// By Little's law, this many tickets would have made it take the wanted time.
	fitting := int(time.Duration(t.beside) * min(g.fastest+queueTime, bearable) / max(took, time.Millisecond))
	switch {
	case took > bearable:
		g.window = max(min(g.window, fitting), hurriedWindow)
	case g.window < least && took < bearable/2 && succeeded:
		g.window++
	case fitting < g.window && took > g.fastest+queueTime && g.window > least:
		g.window--
	case fitting > g.window && succeeded && g.waiting.Len() > 0:
		g.window = min(g.window+1, maxWindow)
	}
	g.advance(now)
}

// Usual returns how long recent work has taken once it was admitted.
func (g *Gate) Usual() time.Duration { return g.waiting.Line.finish }

// IsIdle reports whether no work runs or waits.
func (g *Gate) IsIdle() bool { return g.passed == 0 }

func (g *Gate) advance(now time.Duration) {
	for g.passed < g.window && g.waiting.Len() > 0 {
		t := g.waiting.Next(now).Waiter.(*Ticket) //nolint:forcetypeassert // Enter has set it
		g.waiting.Remove(&t.place)
		t.passed = !g.isDoomed(t, now) && g.waiting.Line.Admit(now, now-t.since, t.Timeout)
		if t.passed {
			g.waiting.Served()
			g.passed++
			t.since, t.beside = now, g.passed
		}
		t.Decide(t.passed)
	}
}

// isDoomed reports whether waiting has left a ticket less time than others have just failed with. Their work is still
// at the servers. If each were replaced by one that gives up even sooner, the window would no longer limit anything.
func (g *Gate) isDoomed(t *Ticket, now time.Duration) bool {
	waited := now - t.since
	return t.Timeout > 0 && waited > t.Timeout/8 && t.Timeout-waited < g.tooShort
}
