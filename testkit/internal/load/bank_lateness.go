package load

import (
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// Faults may delay a reminder for any time, but they delay the requests to its key, too. So a
// reminder is late if its key goes on answering without it: overtakenBy requests, one after the
// other, and for longer than maxLateness.
const (
	maxLateness = time.Second
	overtakenBy = 4
)

// lateness follows a reminder from the time at which it is due until the handler gets it.
type lateness struct {
	due       time.Duration // of the world; forever once the handler has failed on it
	tries     int           // how often the handler has got it
	overtaken int           // by so many requests
	first     time.Duration // when the first of them was answered
	last      time.Duration
}

// dueAfter returns the lateness of a reminder that a turn sets or repeats.
func dueAfter(t *bankTurn, delay time.Duration) lateness {
	return lateness{due: max(t.now, t.time.Sub(world.Epoch)) + delay + drift(t.now+delay)}
}

// tried notes that the handler has got the reminder. The runtime may still refuse the turn, for
// example for a full outbox, and then tries again after a pause that doubles from one second.
func (l *lateness) tried(t *bankTurn) {
	again := dueAfter(t, time.Second<<min(l.tries, 9))
	l.due, l.tries = max(l.due, again.due), l.tries+1
}

// checkPunctual is called when an account has answered a request.
func (b *Bank) checkPunctual(a *account, began time.Duration) {
	now := b.world.Now()
	for _, name := range reminderNames {
		m := b.ledger.reminders[reminderName{a, name}]
		if m == nil || began <= max(m.late.due, m.late.last) || b.world.ClocksWrong(0, now) {
			continue
		}
		l := &m.late
		if l.overtaken == 0 {
			l.first = now
		}
		if l.overtaken, l.last = l.overtaken+1, now; l.overtaken >= overtakenBy && began-l.first > maxLateness {
			b.fail(bankPunctual, a, "%v was due at %v, and since %v its key has answered %d requests", m, l.due, l.first, l.overtaken)
		}
	}
}
