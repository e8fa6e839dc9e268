package schedule

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// SilentAfter is how long a peer may confirm nothing before it counts as silent, rather than its link as full.
const SilentAfter = time.Second

// Way is a lane to a node: Live for a leader's batches, and Calls for a client's appends.
type Way struct {
	Node uint64
	Lane Lane
}

// QueueLimiter admits appends to the queues of a node's links. An append that has its offsets must be sent, however
// long the queue is. So without the limiter, an overloaded link would carry only appends whose callers have left.
//
// Each topic has its own account on each way, so it waits only for its own bytes. On a link of 10 MB/s, a topic may
// queue 1 MB, which is a tenth of a second. If two topics have partitions waiting, each may queue 500 KB, and a third
// that has nothing queued is admitted at once.
//
// The zero value is ready for use. It isn't safe for concurrent use.
type QueueLimiter struct{ ways map[Way]*way }

// way has the last measurement of a link, and the accounts of the topics that use one of its lanes.
type way struct {
	path     Path
	accounts map[string]*account
	// crowded has the accounts with a line.
	crowded []*account
}

// account exists while a topic has bytes or partitions waiting for a way.
type account struct {
	way   *way
	topic string
	// promised is the room that is kept for the partitions that have been called.
	queued, promised int
	line             []*Ticket
}

// Ticket is a partition's place at the limiter.
type Ticket struct {
	Topic string
	// Wake tells the partition that its turn has come. The caller of [QueueLimiter.Call] runs it.
	Wake func()

	// at is nil unless it stands in a line, or has been called and may send turn bytes.
	at   *account
	turn int
	// excess is what it has sent beyond its turns, because appends can't be split.
	excess int
}

func (g *QueueLimiter) way(key Way) *way {
	if g.ways == nil {
		g.ways = map[Way]*way{}
	}
	if g.ways[key] == nil {
		g.ways[key] = &way{accounts: map[string]*account{}}
	}
	return g.ways[key]
}

// limit is how much a topic may queue: its share of a tenth of a second, or a small window. It may always queue one append.
func (w *way) limit() int {
	window := min(cmp.Or(w.path.Window, firstWindow), 2*firstWindow)
	if w.path.Speed > 0 { // on a narrow link, a window that waits behind another takes much of an append's time
		window /= 4
	}
	return max(w.path.Speed.bytesIn(100*time.Millisecond)/max(len(w.crowded), 1), window)
}

func (a *account) closeIfEmpty() {
	if a.queued+a.promised+len(a.line) == 0 {
		delete(a.way.accounts, a.topic)
	}
}

// Queue counts bytes that are handed to a way's scheduler.
func (g *QueueLimiter) Queue(key Way, topic string, bytes int) {
	w := g.way(key)
	if w.accounts[topic] == nil {
		w.accounts[topic] = &account{way: w, topic: topic}
	}
	w.accounts[topic].queued += bytes
}

// Dequeue counts bytes that were sent or dropped.
func (g *QueueLimiter) Dequeue(key Way, topic string, bytes int) {
	if a := g.way(key).accounts[topic]; a != nil {
		a.queued -= min(bytes, a.queued) // they may be from before Forget
		a.closeIfEmpty()
	}
}

// Forget is for when the schedulers have lost their queues. Waiting partitions find out when they next ask for room.
func (g *QueueLimiter) Forget() { g.ways = nil }

// Observe takes the state of a link.
func (g *QueueLimiter) Observe(key Way, path Path) { g.way(key).path = path }

// Room returns how many bytes a partition may queue on all of some ways. Its last append may exceed that. If there is
// no room, the ticket stands in the line of the fullest way. Otherwise call [QueueLimiter.Leave] afterwards.
//
// A silent follower holds up nothing here, because only a batch that it fails to confirm takes it out of the in-sync set.
func (g *QueueLimiter) Room(t *Ticket, ways []Way, now time.Duration) int {
	var fullest *account
	room, keepsPlace := math.MaxInt, false
	for _, key := range ways {
		w := g.way(key)
		if key.Lane == Live && w.path.Silence(now) > SilentAfter {
			continue
		}
		a, free := w.accounts[t.Topic], w.limit()
		if a != nil {
			keepsPlace = keepsPlace || a == t.at
			free -= a.queued + a.promised
			if len(a.line) > 0 {
				free = min(free, 0)
			}
		}
		if free < room {
			room, fullest = free, a
		}
	}
	if keepsPlace {
		return t.turn + max(room, 0)
	}
	g.Leave(t, 0)
	if room > 0 {
		return room
	}
	if !slices.Contains(fullest.way.crowded, fullest) {
		fullest.way.crowded = append(fullest.way.crowded, fullest)
	}
	t.at = fullest
	fullest.line = append(fullest.line, t)
	return 0
}

// Leave ends a partition's turn, in which it has queued so many bytes, or gives up its place.
func (g *QueueLimiter) Leave(t *Ticket, used int) {
	a := t.at
	if a == nil {
		return
	}
	if t.turn == 0 {
		a.line = slices.DeleteFunc(a.line, func(other *Ticket) bool { return other == t })
	}
	a.promised -= t.turn
	t.excess = max(t.excess+used-t.turn, 0)
	t.at, t.turn = nil, 0
	a.closeIfEmpty()
}

// Call returns the tickets whose turn has come on a way. A partition skips turns until it has made up for its excess.
func (g *QueueLimiter) Call(key Way) (called []*Ticket) {
	w := g.way(key)
	limit := w.limit()
	turn := limit / 4
	for _, a := range w.crowded {
		for len(a.line) > 0 && a.queued+a.promised < limit {
			t := a.line[0]
			a.line = a.line[1:]
			if t.excess >= turn {
				t.excess -= turn
				a.line = append(a.line, t)
				continue
			}
			t.turn = turn
			a.promised += turn
			called = append(called, t)
		}
	}
	w.crowded = slices.DeleteFunc(w.crowded, func(a *account) bool { return len(a.line) == 0 })
	return called
}

// State returns the state of a way, and whether a topic is waiting for it.
func (g *QueueLimiter) State(key Way, topic string) (path Path, hasQueue bool) {
	w := g.way(key)
	return w.path, w.accounts[topic] != nil
}
