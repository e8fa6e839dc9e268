package load

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// longestDelay bounds the delay of a reminder, and the time for which a bid is open.
const longestDelay = 2 * time.Second

var (
	oddKeys     = []string{"a/b", " ", "k0\x00", "ключ\u202e", "../%2F\n", strings.Repeat("k", durable.MaxKey)}
	invalidKeys = []string{"", "caf\xe9", "\xff", strings.Repeat("k", durable.MaxKey+1)}

	read   = action{"read", func(*turn) {}}
	write  = action{"write", func(t *turn) { t.next = value{text: t.mark()} }}
	cancel = action{"cancel", func(t *turn) { t.cancels = true }}
	remove = action{"delete", func(t *turn) { t.deletes = true }}
	ping   = action{"ping", func(t *turn) { t.silent = true }}
)

// feature draws the action of a request.
type feature func(*Calls) action

// features are all that requests do. Each world uses some of them.
var features = []feature{
	func(*Calls) action { return read },
	func(*Calls) action { return write },
	func(*Calls) action { return cancel },
	func(*Calls) action { return remove },
	func(*Calls) action { return ping },
	(*Calls).drawSet,
	(*Calls).drawSwap,
	(*Calls).drawBid,
	(*Calls).drawReminder,
	(*Calls).drawReplacement,
	(*Calls).drawFailure,
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func both(a, b action) action {
	return action{a.name + ", " + b.name, func(t *turn) {
		a.do(t)
		b.do(t)
	}}
}

// remind sets a reminder like the given one.
func remind(r message) action {
	when := "after " + r.after.String()
	if !r.at.IsZero() {
		when = "at " + r.at.Sub(world.Epoch).String()
	}
	return action{fmt.Sprintf("%s (%s)", when, r.name), func(t *turn) {
		own := r
		t.reminders = append(t.reminders, &own)
	}}
}

// drawSet overwrites with one of few values, so that it often changes nothing.
func (c *Calls) drawSet() action {
	v := value{text: oneOf(c.rand, "", "1", "1", "2")}
	return action{"set " + v.String(), func(t *turn) { t.next = v }}
}

// drawSwap is refused or not, depending on the state.
func (c *Calls) drawSwap() action {
	from := value{text: oneOf(c.rand, "", "1", "2")}
	return both(write, action{"if " + from.String(), func(t *turn) {
		if t.before != from {
			t.ending = refuses
		}
	}})
}

// drawBid is refused or not, depending on the time.
func (c *Calls) drawBid() action {
	closes := c.world.Now().Truncate(time.Millisecond) + c.drawDelay()/2
	return both(write, action{"until " + closes.String(), func(t *turn) {
		if t.time.Sub(world.Epoch) > closes {
			t.ending = refuses
		}
	}})
}

func (c *Calls) drawDelay() time.Duration {
	return time.Duration(c.rand.Int64N(int64(longestDelay))).Truncate(100 * time.Microsecond)
}

// drawReminder sets a reminder. It writes or deletes, because only the state shows that it came.
func (c *Calls) drawReminder() action {
	r := message{action: write, after: oneOf(c.rand, -time.Second, 0, c.drawDelay(), c.drawDelay(), c.drawDelay())}
	switch c.rand.IntN(10) {
	case 0:
		r.action = remove
	case 1:
		r.action = both(write, cancel)
	case 2:
		r.action = both(write, c.drawReminder())
	case 3:
		until, how := c.world.Now()+longestDelay, oneOf(c.rand, fails, panics)
		r.action = both(write, action{"fail at first", func(t *turn) {
			if t.now < until {
				t.ending = how
			}
		}})
	}
	if c.rand.IntN(3) == 0 {
		r.at = world.Epoch.Add(c.world.Now() + r.after)
	}
	return remind(r)
}

// drawReplacement sets a reminder, cancels or deletes, and sets another one, all in one turn.
func (c *Calls) drawReplacement() action {
	first := action{"remind", func(t *turn) { t.revoked = []*message{{action: write}} }}
	return both(both(first, oneOf(c.rand, cancel, remove)), c.drawReminder())
}

// drawFailure asks for an effect, and then fails.
func (c *Calls) drawFailure() action {
	how := oneOf(c.rand, refuses, fails, panics)
	return both(oneOf(c.rand, write, cancel, remove, c.drawReminder()), action{"fail", func(t *turn) { t.ending = how }})
}

func answerWith(size int) action {
	return action{fmt.Sprintf("answer %d bytes", size), func(t *turn) { t.answerSize = size }}
}

// drawLarge returns requests at a limit of size, or just above it.
func (c *Calls) drawLarge(k *key) []*call {
	size := maxPayload + c.rand.IntN(2)
	one := remind(message{action: write, size: 800 << 10})
	four := both(both(one, one), both(one, one))
	q := c.newCall(k, write)
	switch c.rand.IntN(8) {
	case 0:
		q.action = action{fmt.Sprintf("write %d bytes", size), func(t *turn) { t.next = value{t.mark(), size} }}
	case 1:
		q.action = both(oneOf(c.rand, read, write), answerWith(size))
	case 2:
		q.action = remind(message{action: write, size: size})
	case 3:
		if q.size = size; size > maxPayload {
			q.invalid = partition.CodeTooLarge
		}
	case 4:
		q.action = four
	case 5:
		q = c.newCall(c.stuck, remind(message{action: four}))
	default: // together, the answers exceed a frame
		var calls []*call
		for range 50 {
			calls = append(calls, c.newCall(k, both(write, answerWith(100_000))))
		}
		return calls
	}
	c.drawOptions(q)
	return []*call{q}
}

func (c *Calls) drawInvalid(k *key) *call {
	id := strings.Repeat("i", durable.MaxRequestID+1)
	if c.rand.IntN(4) > 0 {
		k, id = newKey(oneOf(c.rand, invalidKeys...)), ""
	}
	q := c.newCall(k, write)
	q.id, q.invalid = id, partition.CodeInvalid
	return q
}

// drawOptions may give a request a timeout and a new id. Other keys use the same ids.
func (c *Calls) drawOptions(q *call) {
	q.timeout = oneOf(c.rand, 0, 0, 0, 5*time.Millisecond, time.Second, 20*time.Second, 20*time.Second)
	if q.invalid == partition.CodeUnspecified && c.rand.Float64() < c.idShare {
		q.id = strconv.Itoa(len(q.key.withID))
		q.id += strings.Repeat("\xff", oneOf(c.rand, 0, durable.MaxRequestID-len(q.id)))
		q.key.withID = append(q.key.withID, q)
	}
}

// repeat returns a request with the id of an earlier one.
func (c *Calls) repeat(first *call) *call {
	q := c.newCall(first.key, first.action)
	q.id = first.id
	return q
}

// drawBurst returns requests that a client sends without waiting for answers in between.
func (c *Calls) drawBurst() []*call {
	k := c.keys[min(c.rand.IntN(len(c.keys)), c.rand.IntN(len(c.keys)))]
	switch n := c.rand.IntN(30); {
	case n == 0:
		return []*call{c.drawInvalid(k), c.newCall(k, write)}
	case n < 4 && c.largeLeft > 0 && len(c.turns) > 0:
		c.largeLeft--
		return c.drawLarge(k)
	case n < 9 && len(k.withID) > 0:
		q := c.repeat(oneOf(c.rand, k.withID[len(k.withID)-1], oneOf(c.rand, k.withID...)))
		q.otherType = c.rand.IntN(4) == 0
		return []*call{q}
	}
	calls := make([]*call, oneOf(c.rand, 1, 1, 1, 2, 3, 5, 8))
	for i := range calls {
		calls[i] = c.newCall(k, c.withItems(oneOf(c.rand, c.features...)(c)))
		c.drawOptions(calls[i])
	}
	return calls
}

// drawFeatures leaves some features out and prefers others, because one can hide another.
func drawFeatures(r *rand.Rand) []feature {
	if r.IntN(6) == 0 { // any other write would make a batch wait for its entry
		return []feature{(*Calls).drawBid}
	}
	chosen := []feature{(*Calls).drawSet}
	for _, f := range features {
		chosen = append(chosen, slices.Repeat([]feature{f}, oneOf(r, 0, 0, 1, 1, 2, 8))...)
	}
	return chosen
}
