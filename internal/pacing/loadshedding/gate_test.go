package loadshedding

import (
	"testing"
	"time"
)

// fanOut offers work to a gate for ten seconds. The slowest server takes 2 ms for each piece, so it can answer 5,000.
func fanOut(g *Gate, perSecond int, distance time.Duration) (answered, refused int, longestQueue time.Duration) {
	const step, cost, timeout = 100 * time.Microsecond, 2 * time.Millisecond, 2 * time.Second
	var now, free, nextArrival time.Duration
	ends := map[time.Duration]func(){}
	arrive := func() {
		t, arrived := &Ticket{Timeout: timeout}, now
		t.Decide = func(admitted bool) {
			if !admitted {
				refused++
				return
			}
			free = max(free, now) + cost
			longestQueue = max(longestQueue, free-now)
			ends[free+distance] = func() {
				if now-arrived < timeout {
					answered++
				}
				g.Leave(t, true, now)
			}
		}
		g.Enter(t, now)
	}
	for ; now < 10*time.Second; now += step {
		if end := ends[now]; end != nil {
			end()
		}
		for ; nextArrival <= now; nextArrival += time.Second / time.Duration(perSecond) {
			arrive()
		}
	}
	return answered, refused, longestQueue
}

func TestAGateKeepsTheServersBusyAndTheirQueuesShort(t *testing.T) {
	for _, distance := range []time.Duration{time.Millisecond, 120 * time.Millisecond} {
		for _, perSecond := range []int{400, 600, 1000, 5000} {
			answered, refused, queue := fanOut(&Gate{}, perSecond, distance)
			if answered < 9*min(perSecond, 500) || perSecond < 500 && refused > 0 || queue > 2*shortWait {
				t.Errorf("%d a second at %v: %d answered, %d refused, a queue of %v", perSecond, distance, answered, refused, queue)
			}
		}
	}
}

func TestAGateFollowsServersThatMoveAway(t *testing.T) {
	g := Gate{fastest: time.Millisecond}
	if answered, refused, _ := fanOut(&g, 300, 200*time.Millisecond); answered < 2800 || refused > 0 {
		t.Errorf("of 3,000, %d were answered and %d refused", answered, refused)
	}
}

func TestTicketsThatHaveLeftTakeNoRoom(t *testing.T) {
	var g Gate
	decisions := map[bool]int{}
	all := make([]Ticket, firstWindow+MaxTickets+1)
	for i := range all {
		all[i].Decide = func(admitted bool) { decisions[admitted]++ }
		g.Enter(&all[i], 0)
	}
	for i := range all {
		g.Leave(&all[len(all)-1-i], false, 0)
	}
	if decisions[true] != firstWindow || decisions[false] != 1 || !g.IsIdle() {
		t.Errorf("decisions: %v, idle: %v", decisions, g.IsIdle())
	}
}

// A server that works in batches gets no faster with a smaller window, so the gate must open again.
func TestShortTimeoutsShrinkTheWindowOnlyIfThatHelps(t *testing.T) {
	const step, timeout = 10 * time.Millisecond, 300 * time.Millisecond
	for _, batches := range []bool{false, true} {
		g := Gate{MinWindow: ProposalWindow, fastest: step, unloaded: step}
		var now, free time.Duration
		ends := map[time.Duration][]*Ticket{}
		for ; now < 20*time.Second; now += step {
			for _, done := range ends[now] {
				g.Leave(done, true, now)
			}
			for _, ticket := range []*Ticket{{Timeout: timeout}, {Timeout: time.Minute}, {Timeout: time.Minute}} {
				ticket.Decide = func(admitted bool) {
					if !admitted {
						return
					}
					if free = max(free, now) + step; batches {
						free = now + 20*step
					}
					ends[free] = append(ends[free], ticket)
				}
				g.Enter(ticket, now)
			}
		}
		if batches && g.window < 60 || !batches && free-now > timeout/2 {
			t.Errorf("with batches: %v: the window is %d, and work takes %v", batches, g.window, free-now)
		}
	}
}
