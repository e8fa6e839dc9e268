package loadshedding_test

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
)

const ms = time.Millisecond

// queue serves requests in the order in which they are offered.
type queue struct {
	line                    loadshedding.Line
	now, cost               time.Duration
	answered, late, refused int
	quick                   int // answers that have waited only briefly
}

func newQueue(cost time.Duration) *queue { return &queue{now: time.Hour, cost: cost} }

func (q *queue) offer(first, every time.Duration, count int, timeout time.Duration) {
	for i := range count {
		arrived := first + time.Duration(i)*every
		q.now = max(q.now, arrived)
		if !q.line.Admit(q.now, q.now-arrived, timeout) {
			q.refused++
			continue
		}
		if q.now-arrived <= 210*ms {
			q.quick++
		}
		q.now += q.cost
		if q.now-arrived > timeout {
			q.late++
		} else {
			q.answered++
		}
	}
}

func TestOverloadKeepsTheAnswersComing(t *testing.T) {
	for _, cost := range []time.Duration{ms / 10, 3 * ms, 200 * ms} {
		for _, tenths := range []time.Duration{12, 30, 100} {
			q, every := newQueue(cost), cost*10/tenths
			q.offer(q.now, every, int(30*time.Second/every), 2*time.Second)
			wantQuick := map[time.Duration]int{12: 25, 30: 55, 100: 60}[tenths] * q.answered / 100
			if want := int(30 * time.Second / cost); q.answered < want || q.late > 0 || cost < 10*ms && q.quick < wantQuick {
				t.Errorf("%d tenths of the capacity: %+v, want %d answers, %d of them after short waits", tenths, q, want, wantQuick)
			}
		}
	}
}

func TestWhatCanBeServedIsNotRefused(t *testing.T) {
	for name, before := range map[string]func(q *queue) (arrival time.Duration){
		"a burst": func(q *queue) time.Duration { return q.now },
		"after an overload": func(q *queue) time.Duration {
			q.offer(q.now, ms/3, 20_000, 10*time.Second)
			q.offer(q.now-9*time.Second, ms/3, 20_000, 10*time.Second)
			return q.now + 100*ms
		},
		"beside impatient callers": func(q *queue) time.Duration {
			q.offer(q.now, ms/3, 10_000, time.Second)
			return q.now - 100*ms
		},
	} {
		q := newQueue(ms)
		arrival := before(q)
		q.answered = 0
		q.offer(arrival, 0, 9000, 10*time.Second)
		if q.answered != 9000 {
			t.Errorf("%s: %d of 9000 are answered", name, q.answered)
		}
	}
}

func TestAStallIsNoOverload(t *testing.T) {
	q := newQueue(ms)
	arrival := q.now
	q.offer(arrival, 0, 3000, 10*time.Second)
	q.now = arrival + 9500*ms
	q.offer(arrival, 0, 400, 10*time.Second)
	if q.answered != 3400 {
		t.Errorf("%+v", q)
	}
}

func TestAnOverloadMustBeProvedAgain(t *testing.T) {
	q := newQueue(ms)
	q.offer(q.now, 0, 3000, 2*time.Second)
	var lastRefusal time.Duration
	for began := q.now; q.now-began < 2*time.Minute; {
		refused := q.refused
		q.offer(q.now-500*ms, 400*ms, 2, 2*time.Second)
		if q.refused > refused {
			lastRefusal = q.now - began
		}
	}
	if lastRefusal < 4*time.Second || lastRefusal > 5*time.Second {
		t.Errorf("short waits ended after %v", lastRefusal)
	}
}

// Turns of seconds look like a stall, unless the line is told how long they take.
func TestSlowTurnsLeaveTimeForTheAnswer(t *testing.T) {
	const turn, timeout = 3 * time.Second, 10 * time.Second
	var line loadshedding.Line
	served := 0
	for waited := time.Duration(0); !line.IsTooLate(time.Hour+waited, waited, timeout, turn) && line.Admit(time.Hour+waited, waited, timeout); waited += turn {
		if served++; waited+turn > timeout {
			t.Fatalf("request %d is admitted after %v", served, waited)
		}
	}
	if served < 2 {
		t.Errorf("%d requests are served", served)
	}
}

func TestRetriesAreATenthOfTheSuccesses(t *testing.T) {
	var r loadshedding.Retries
	for _, c := range []struct{ successes, want int }{{0, 10}, {9, 0}, {1, 1}, {30, 3}, {1000, 10}} {
		for range c.successes {
			r.Succeeded()
		}
		got := 0
		for r.Take() {
			got++
		}
		if got != c.want {
			t.Errorf("%d retries after %d successes, want %d", got, c.successes, c.want)
		}
	}
}
