package schedule

import "time"

const (
	minWindow, firstWindow, maxWindow = 32 << 10, 128 << 10, 16 << 20
	// MinPiece and MaxPiece bound the pieces into which a large message is cut.
	MinPiece, MaxPiece = 8 << 10, 192 << 10
	// The window may lengthen the round trip by a quarter and queueTarget.
	queueTarget = 10 * time.Millisecond
	// A queue delays every frame. A busy processor delays only some, so the window shrinks only after so long without a quick one.
	crowdedFor = 200 * time.Millisecond
	// Receipts are presumed to queue for up to maxWayBack more than a round trip, and believed if they report twice that.
	// That bounds the harm of a silent peer or a wrong clock.
	maxWayBack = 100 * time.Millisecond
	// While even the smallest window seems too large, the base is measured again at this interval.
	rebasePause = 2 * time.Second
)

// window limits the bytes in flight to what the link delivers in a little more than a round trip. QUIC alone slows down
// only when packets are lost. By then the queue of the narrowest link is full, and nothing can overtake in that queue.
//
// A window that yields to every delay starves beside traffic that doesn't. So after it has lost a quarter, it lets its own
// frames drain, and takes the delay that remains as the new base.
type window struct {
	// largest is the largest size since the last quiet spell.
	size, largest int
	// base is the shortest round trip since the last drain, or 0. peak is the largest size since then.
	base       time.Duration
	peak       int
	isDraining bool
	drainedAt  time.Duration
	// All frames since slowSince were slow, unless it is 0. best is the largest size that one of them has justified.
	slowSince time.Duration
	best      int
	// The receipts have stood still for stall, up to stalledAt.
	stall, stalledAt time.Duration
	// wasStall means that the last receipt has ended a stall too.
	wasStall bool
	// queuedAt is when a frame was last delayed, and grewAt when the size last proved much too small.
	queuedAt, grewAt time.Duration
}

// allowed returns the round trip that a full window should have.
func (w *window) allowed() time.Duration { return w.base + w.base/4 + queueTarget }

func (w *window) rate() Rate { return rateOf(w.size, w.allowed()) }

// forget ends a window's caution once no frame has queued for a while, because the link may be as quick as ever again.
func (w *window) forget(now time.Duration) {
	if now-w.queuedAt > SilentAfter {
		*w = window{size: max(w.size, w.largest*3/4), base: w.base, queuedAt: now, grewAt: w.grewAt}
	}
}

func (w *window) limit() int {
	if w.isDraining {
		return MinPiece
	}
	return w.size
}

// measure takes the round trip of a frame, during which so many bytes were delivered. Its receipt has ended a gap,
// and has found so many bytes in flight.
//
// A queue delivers steadily, while a process that waits for a processor delivers nothing. So the longest stall of the
// receipts during a round trip doesn't count, unless it is as short as those that a queue causes.
func (w *window) measure(f Flight, delivered, flying int, gap, now time.Duration) {
	took := max(now-f.SentAt, 1)
	if w.isDraining && f.isAlone {
		*w = window{size: w.size, largest: w.largest, drainedAt: now, queuedAt: now}
	}
	if w.base == 0 || took < w.base {
		w.base = took
	}
	if w.stalledAt <= f.SentAt {
		w.stall = 0
	}
	stall := min(gap-w.rate().timeFor(f.Size), took-w.base)
	isStall := stall > 2*queueTarget
	switch {
	case isStall && w.wasStall && w.stall > 0: // after a pause, the receipts would come in a bunch
		w.stall = 0
		if w.slowSince == 0 {
			w.slowSince, w.best = w.stalledAt, 0
		}
	case isStall && !w.wasStall && stall > w.stall:
		w.stall, w.stalledAt = stall, now
	}
	w.wasStall = isStall
	queued := max(took-w.stall, w.base)
	fits := 2 * int64(delivered)
	if hasQueued := took-w.base > (w.allowed()-w.base)/4; hasQueued {
		fits = min(fits, int64(delivered)*int64(w.allowed())/int64(queued))
		w.queuedAt = now
	}
	justified := int(min(max(fits, minWindow), maxWindow))
	step := justified - w.size
	if step > w.size/2 {
		w.grewAt = now
	}
	if w.drainedAt != 0 { // others use the link too, and a leap would make them drain in turn
		step = min(step, f.Size/4)
	}
	w.size += max(step, 0)
	w.peak = max(w.peak, w.size)
	w.largest = max(w.largest, w.size)
	w.best = max(w.best, justified)
	switch {
	case queued <= w.allowed(), max(delivered, flying) < w.size/2: // a window that isn't full has caused no queue
		w.slowSince = 0
	case w.slowSince == 0:
		w.slowSince, w.best = now, justified
	case now-w.slowSince > max(crowdedFor, w.allowed()):
		w.size, w.slowSince = w.best, 0
		w.isDraining = w.size < w.peak*3/4 || w.size == minWindow && now-w.drainedAt > rebasePause
	}
}

// wayBack finds how long a receipt has queued behind the peer's own traffic, which says nothing about our direction.
// The two clocks needn't agree, because only changes of their difference count.
type wayBack struct {
	// least is the smallest difference that was seen. heardAt is 0 until there is one.
	least, heardAt time.Duration
}

// The clocks of two nodes may drift apart by one part in maxDrift.
const maxDrift = 2000

func (b *wayBack) delay(peerTime, now time.Duration) time.Duration {
	difference := now - peerTime
	if b.heardAt == 0 {
		b.least = difference
	}
	b.least = min(b.least+(now-b.heardAt)/maxDrift, difference)
	b.heardAt = now
	return max(difference-b.least, 0)
}

// meter estimates what a link could carry, even if it isn't full: it counts only the time that frames take beyond the
// base round trip. Older frames count less and less.
type meter struct {
	bytes int
	busy  time.Duration
}

func (m *meter) add(bytes int, busy time.Duration) {
	m.bytes += bytes
	m.busy += min(max(busy, 0), SilentAfter)
	if m.busy > time.Second || m.bytes > maxWindow {
		m.bytes /= 2
		m.busy /= 2
	}
}

// rate returns 0 until enough has been measured.
func (m *meter) rate() Rate {
	if m.bytes < firstWindow && m.busy < crowdedFor {
		return 0
	}
	return rateOf(m.bytes, m.busy)
}

// Rate is in bytes per second. It is 0 if it is unknown.
type Rate int64

func rateOf(bytes int, took time.Duration) Rate {
	return Rate(float64(bytes) / max(took, time.Microsecond).Seconds())
}

func (r Rate) timeFor(bytes int) time.Duration {
	return time.Duration(bytes) * time.Second / time.Duration(max(r, 1))
}

func (r Rate) bytesIn(d time.Duration) int { return int(min(float64(r)*d.Seconds(), maxWindow)) }
