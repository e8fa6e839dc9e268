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
	lastWait                time.Duration
}

func newQueue(cost time.Duration) *queue { return &queue{now: time.Hour, cost: cost} }

func (q *queue) offer(first, every time.Duration, count int, timeout time.Duration) {
	for i := range count {
		arrived := first + time.Duration(i)*every
		q.now = max(q.now, arrived)
		q.lastWait = q.now - arrived
		if !q.line.Admit(q.now, q.lastWait, timeout) {
			q.refused++
			continue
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
			if want := int(30 * time.Second / cost); q.answered < want || q.late > 0 || cost < 10*ms && q.lastWait > 210*ms {
				t.Errorf("%d tenths of the capacity: %+v, want %d answers after short waits", tenths, q, want)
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
	if lastRefusal.Round(time.Second) != time.Minute {
		t.Errorf("short waits ended after %v", lastRefusal)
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
