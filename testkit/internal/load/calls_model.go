package load

import (
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/check"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// The invariants of [Calls].
const (
	asAnswered = "durable: as answered"
	once       = "durable: once"
	inOrder    = "durable: in order"
	sequential = "durable: linearizable"
	rightTime  = "durable: time"
	punctual   = "durable: reminders are punctual"
	wholeItems = "durable: items agree"
	settles    = "durable: keys answer and reminders come"
)

type violation struct {
	invariant string
	at        time.Duration
	text      string
}

func violated(invariant string, at time.Duration, format string, args ...any) *violation {
	return &violation{invariant, at, fmt.Sprintf(format, args...)}
}

// key is all that has happened to a key.
type key struct {
	name     string
	calls    []*call
	withID   []*call // the first request with each id
	turns    []*turn
	open     int  // requests
	answered int  // the number of the latest turn whose answer a client has
	repeated bool // an id was repeated after the faults

	initial []state // more than one if a restore leaves that open
	earlier []*turn // from before a restore, whose ids must be remembered

	// The results of the last check.
	possible [][]state // after each turn
	overdue  *message  // a reminder that has yet to come
}

func newKey(name string) *key { return &key{name: name, initial: []state{{}}} }

// state is the sequential model of a key.
type state struct {
	value     value
	items     items
	reminders []*message
}

func (s state) equal(o state) bool {
	return s.value == o.value && s.items == o.items && slices.Equal(s.reminders, o.reminders)
}

// allows reports whether a turn can be the next one.
func (s state) allows(t *turn) bool {
	return t.before == s.value && t.seen == s.items && (t.message.call != nil || slices.Contains(s.reminders, t.message))
}

// after returns the state after a turn.
func (s state) after(t *turn) state {
	if !t.succeeds() {
		return s
	}
	next := state{value: t.next, items: t.items}
	if t.deletes {
		next = state{}
	}
	if !t.deletes && !t.cancels {
		next.reminders = slices.DeleteFunc(slices.Clone(s.reminders), func(r *message) bool { return r == t.message })
	}
	next.reminders = append(next.reminders, t.reminders...)
	return next
}

func addState(states []state, s state) []state {
	if slices.ContainsFunc(states, s.equal) {
		return states
	}
	return append(states, s)
}

// rules are what the model must know of a world.
type rules struct {
	retention   time.Duration
	clocksWrong func(from, to time.Duration) bool
}

// drift bounds the difference of two clocks after a time. Each may be 1 % fast or slow.
func drift(d time.Duration) time.Duration { return d/50 + 10*time.Millisecond }

// replay runs the model over the turns of a key.
//
// A turn lies between its request and its answer, so the turns that count are linearizable if the
// model allows them in the order in which they ran. Nobody answers a reminder: the replay continues
// both with and without its turn, until the state that a later turn saw decides.
type replay struct {
	rules
	states  []state
	byCall  map[*call]*turn
	byID    map[string]*turn
	latest  map[process]int // the highest request that had a turn
	changed map[process]int // the highest request that changed the key
	written time.Time       // of the last change
}

// check replays the turns up to the one with a number.
func (k *key) check(with rules, upTo int) *violation {
	r := &replay{rules: with, states: k.initial, byCall: map[*call]*turn{}, byID: map[string]*turn{}, latest: map[process]int{}, changed: map[process]int{}}
	for _, t := range k.earlier {
		r.byID[t.message.call.id] = t
	}
	k.possible, k.overdue = nil, nil
	for _, t := range k.turns {
		var v *violation
		switch {
		case t.number > upTo:
		case t.message.call == nil:
			v = r.reminder(t)
		case t.counts:
			v = r.request(t)
		}
		if v != nil {
			return v
		}
		k.possible = append(k.possible, r.states)
	}
	fewest := slices.MinFunc(r.states, func(a, b state) int { return len(a.reminders) - len(b.reminders) })
	if len(fewest.reminders) > 0 {
		k.overdue = fewest.reminders[0]
	}
	return nil
}

func (r *replay) reminder(t *turn) *violation {
	m := t.message
	next := slices.Clone(r.states)
	for _, s := range r.states {
		if s.allows(t) {
			next = addState(next, s.after(t))
		}
	}
	r.states = next
	early := t.time.Before(m.at)
	// Only wall clocks tell a new leader how much time it has missed.
	if m.at.IsZero() && !r.clocksWrong(m.setBy.now, t.now) {
		early = t.now-m.setBy.now < m.after-drift(t.now)
	}
	if early {
		return violated(rightTime, t.now, "reminder %d of turn %d comes early, in turn %d", m.number, m.setBy.number, t.number)
	}
	return nil
}

func (r *replay) request(t *turn) *violation {
	var next []state
	changes := true
	for _, s := range r.states {
		if s.allows(t) {
			after := s.after(t)
			next = addState(next, after)
			changes = changes && !after.equal(s)
		}
	}
	for _, rule := range []func(*turn, bool) *violation{r.checkAnswer, r.checkID, r.checkOrder, r.checkTime} {
		if v := rule(t, changes); v != nil {
			return v
		}
	}
	if len(next) == 0 {
		last := r.states[len(r.states)-1]
		return violated(sequential, t.now, "turn %d saw %v with %v, and the model has %v with %v", t.number, t.before, t.seen, last.value, last.items)
	}
	r.states = next
	return nil
}

func (r *replay) checkAnswer(t *turn, changes bool) *violation {
	q := t.message.call
	if changes && q.outcome == check.Failed {
		return violated(asAnswered, max(t.now, q.ended), "request %d failed, and took effect in turn %d", q.number, t.number)
	}
	if first := r.byCall[q]; first != nil {
		return violated(once, t.now, "request %d counts in turns %d and %d", q.number, first.number, t.number)
	}
	r.byCall[q] = t
	return nil
}

func (r *replay) checkID(t *turn, _ bool) *violation {
	id := t.message.call.id
	if first := r.byID[id]; first != nil && t.now-first.now < r.retention-drift(r.retention) {
		return violated(once, t.now, "id %.8q of turn %d is forgotten after %v, in turn %d", id, first.number, t.now-first.now, t.number)
	}
	if id != "" && t.succeeds() {
		r.byID[id] = t
	}
	return nil
}

// checkOrder lets two requests of a process swap only if neither changes anything.
func (r *replay) checkOrder(t *turn, changes bool) *violation {
	q := t.message.call
	ahead := r.changed[q.from]
	if changes {
		ahead = r.latest[q.from]
		r.changed[q.from] = q.number
	}
	if ahead > q.number {
		return violated(inOrder, t.now, "request %d counts in turn %d, behind request %d", q.number, t.number, ahead)
	}
	r.latest[q.from] = max(r.latest[q.from], q.number)
	return nil
}

func (r *replay) checkTime(t *turn, changes bool) *violation {
	if t.time.Before(r.written) {
		return violated(rightTime, t.now, "the time goes back by %v in turn %d", r.written.Sub(t.time), t.number)
	}
	if off := t.time.Sub(world.Epoch) - t.now; off.Abs() > time.Second+drift(t.now) && !r.clocksWrong(0, t.now) {
		return violated(rightTime, t.now, "the time of turn %d is wrong by %v", t.number, off)
	}
	if changes {
		r.written = t.time
	}
	return nil
}
