package swim

import (
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/priority"
)

// timer fires once. Timers with declaresDeath set can lead to another member being declared
// dead; they are postponed if this node itself was stalled.
type timer struct {
	priority.Slot
	at            time.Duration
	seq           uint64 // order among equals
	declaresDeath bool
	fire          func(now time.Duration)
}

func (t *timer) Before(other *timer) bool {
	return t.at < other.at || t.at == other.at && t.seq < other.seq
}

// timers is a queue of timers by time.
type timers struct {
	queue priority.Queue[*timer]
	seq   uint64
}

// add schedules fire.
func (t *timers) add(at time.Duration, declaresDeath bool, fire func(now time.Duration)) *timer {
	t.seq++
	entry := &timer{at: at, seq: t.seq, declaresDeath: declaresDeath, fire: fire}
	t.queue.Push(entry)
	return entry
}

// cancel removes a timer. Nil and expired timers are allowed.
func (t *timers) cancel(entry *timer) {
	if entry != nil {
		t.queue.Remove(entry)
	}
}

// move changes the time of a pending timer.
func (t *timers) move(entry *timer, at time.Duration) {
	if t.queue.Contains(entry) {
		entry.at = at
		t.queue.Fix(entry)
	}
}

// due returns the time of the earliest timer, or −1 if there is none.
func (t *timers) due() time.Duration {
	if t.queue.Len() == 0 {
		return -1
	}
	return t.queue.First().at
}

// pop removes and returns the earliest timer that is due, or nil.
func (t *timers) pop(now time.Duration) *timer {
	if t.queue.Len() == 0 || t.queue.First().at > now {
		return nil
	}
	first := t.queue.First()
	t.queue.Remove(first)
	return first
}

// postpone delays all timers with declaresDeath set by d.
func (t *timers) postpone(d time.Duration) {
	for _, entry := range t.queue.All() {
		if entry.declaresDeath {
			entry.at += d
		}
	}
	t.queue.FixAll()
}

// clear removes all timers.
func (t *timers) clear() { t.queue = priority.Queue[*timer]{} }
