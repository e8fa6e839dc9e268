package schedule

import (
	"math"
	"slices"
	"time"
)

const (
	// A topic may queue what its way carries in queueTime, but at least one window, and always one append.
	queueTime = 100 * time.Millisecond
	// Until the rate is known, it may queue firstQueue.
	firstQueue = 256 << 10
	// A rate is measured over sampleTime in which bytes were waiting.
	sampleTime = 200 * time.Millisecond
	// SilentAfter is how long a peer may confirm nothing before it counts as silent, rather than its link as full.
	SilentAfter = time.Second
	// ReviewPause is how often waiting appends should be compared with their deadlines.
	ReviewPause = 100 * time.Millisecond
)

// Way is a lane to a node: Live for a leader's batches, and Calls for a client's appends.
type Way struct {
	Node uint64
	Lane Lane
}

// Gate admits appends to the queues of a node's links. An append that has its offsets must be sent, however long the
// queue is, so without the gate an overloaded link would carry only appends whose callers have left.
//
// Each topic has its own account on each way, so it waits only for its own bytes. The zero value is ready for use.
type Gate struct{ ways map[Way]*way }

type way struct {
	path     Path
	accounts map[string]*account
	// crowded has the accounts with a line.
	crowded []*account
	queued  int
	// owedSince is since when the peer has owed a receipt without giving one, or 0.
	owedSince time.Duration

	// The present sample has so many bytes, which have left during busy. It was last updated at countedAt.
	bytes           int
	busy, countedAt time.Duration
	// samples has the last two rates.
	samples [2]Rate
}

// account exists while a topic has bytes or partitions waiting for a way.
type account struct {
	way   *way
	topic string
	// promised is the room that is kept for the partitions that have been called.
	queued, promised int
	line             []*Ticket
}

// Ticket is a partition's place at the gate.
type Ticket struct {
	Topic string
	// Wake tells the partition that its turn has come. The caller of [Gate.Call] runs it.
	Wake func()

	// at is nil unless it stands in a line, or has been called and may send turn bytes.
	at   *account
	turn int
	// excess is what it has sent beyond its turns, because appends can't be split.
	excess int
	// The partition counts as overloaded up to waryUntil. Only its owner uses this field.
	waryUntil time.Duration
}

func (g *Gate) way(key Way) *way {
	if g.ways == nil {
		g.ways = map[Way]*way{}
	}
	if g.ways[key] == nil {
		g.ways[key] = &way{accounts: map[string]*account{}}
	}
	return g.ways[key]
}

// rate is the better of two samples, so that one pause of a process refuses nothing.
func (w *way) rate() Rate {
	if w.samples[0] == 0 {
		return 0
	}
	return max(w.samples[0], w.samples[1])
}

func (w *way) limit() int {
	if w.rate() == 0 {
		return max(w.path.Window, firstQueue)
	}
	return max(w.path.Window, w.rate().bytesIn(queueTime)/max(len(w.crowded), 1), minWindow)
}

func (w *way) silence(now time.Duration) time.Duration {
	if w.owedSince == 0 {
		return 0
	}
	return now - w.owedSince
}

// count adds to the sample. After a long pause, be it idle or silent, the rate is unknown again.
func (w *way) count(sent int, now time.Duration) {
	if now-w.countedAt > SilentAfter {
		w.bytes = 0
		w.busy = 0
		w.samples = [2]Rate{}
	} else if w.queued > 0 {
		w.busy += now - w.countedAt
	}
	w.countedAt = now
	w.bytes += sent
	if w.busy >= sampleTime || w.bytes > 4*maxWindow {
		w.samples = [2]Rate{w.samples[1], rateOf(w.bytes, w.busy)}
		w.bytes, w.busy = 0, 0
	}
}

func (a *account) closeIfEmpty() {
	if a.queued+a.promised+len(a.line) == 0 {
		delete(a.way.accounts, a.topic)
	}
}

// Queue counts bytes that are handed to a way's scheduler.
func (g *Gate) Queue(key Way, topic string, bytes int, now time.Duration) {
	w := g.way(key)
	if w.queued == 0 {
		w.count(0, now)
	}
	if w.accounts[topic] == nil {
		w.accounts[topic] = &account{way: w, topic: topic}
	}
	w.accounts[topic].queued += bytes
	w.queued += bytes
}

// Dequeue counts bytes that were sent or dropped.
func (g *Gate) Dequeue(key Way, topic string, bytes int, now time.Duration) {
	w := g.way(key)
	if a := w.accounts[topic]; a != nil {
		bytes = min(bytes, a.queued) // they may be from before Forget
		w.count(bytes, now)
		a.queued -= bytes
		w.queued -= bytes
		a.closeIfEmpty()
	}
}

// Forget is for when the schedulers have lost their queues. Waiting partitions find out when they next ask for room.
func (g *Gate) Forget() { g.ways = nil }

// Observe takes a link's measurements, and since when its peer has owed a receipt, or 0.
func (g *Gate) Observe(key Way, path Path, owedSince time.Duration) {
	w := g.way(key)
	w.path, w.owedSince = path, owedSince
}

// Room returns how many bytes a partition may queue on all of some ways. Its last append may exceed that. If there is
// no room, the ticket stands in the line of the fullest way. Otherwise call [Gate.Leave] afterwards.
//
// A silent follower holds up nothing here, because only a batch that it fails to confirm takes it out of the in-sync set.
func (g *Gate) Room(t *Ticket, ways []Way, now time.Duration) int {
	var fullest *account
	room, keepsPlace := math.MaxInt, false
	for _, key := range ways {
		w := g.way(key)
		if key.Lane == Live && w.silence(now) > SilentAfter {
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
func (g *Gate) Leave(t *Ticket, used int) {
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
func (g *Gate) Call(key Way) (called []*Ticket) {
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

// Delay estimates how long it takes until further bytes of a topic are confirmed on all of some ways. It is 0 unless one
// of them has a queue that moves at a known rate, because nothing else justifies a refusal.
func (g *Gate) Delay(topic string, ways []Way, bytes int, now time.Duration) (delay time.Duration) {
	for _, key := range ways {
		w := g.way(key)
		if w.queued == 0 || w.rate() == 0 || now-w.countedAt > SilentAfter {
			continue
		}
		own, topics := bytes, len(w.accounts)+1
		if a := w.accounts[topic]; a != nil {
			own += a.queued
			topics--
		}
		// Meanwhile each other topic sends as much, if it has that much. One with a line certainly has.
		alone := w.rate().timeFor(own)
		shared := min(alone*time.Duration(topics), w.rate().timeFor(w.queued+bytes))
		delay = max(delay, w.path.RoundTrip+max(shared, alone*time.Duration(len(w.crowded))))
	}
	return delay
}

// Misses reports whether an append that has waited since a time should be refused, given its [Gate.Delay]. A quarter of
// its time, up to a second, is kept for the disks, the answer and the error of the estimate.
//
// After a refusal, twice as much is kept for a second. Otherwise a lasting overload would admit every append at its last moment.
func (t *Ticket) Misses(since, deadline, delay, now time.Duration) bool {
	margin := min((deadline-since)/4, time.Second)
	if now < t.waryUntil {
		margin *= 2
	}
	if delay == 0 || now+delay+margin <= deadline {
		return false
	}
	t.waryUntil = now + time.Second
	return true
}

// State describes a way to a leader that judges its follower.
type State struct {
	// Silence is how long the peer has owed a receipt.
	Silence time.Duration
	Speed   Rate
	// HasQueue means that the topic is waiting for the way.
	HasQueue bool
}

// State returns the state of a way for a topic.
func (g *Gate) State(key Way, topic string, now time.Duration) State {
	w := g.way(key)
	return State{Silence: w.silence(now), Speed: w.path.Speed, HasQueue: w.accounts[topic] != nil}
}
