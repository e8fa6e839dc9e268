package schedule

import "time"

const (
	minWindow, firstWindow, maxWindow = 32 << 10, 128 << 10, 16 << 20
	// MinPiece and MaxPiece bound the pieces into which a large message is cut.
	MinPiece, MaxPiece = 8 << 10, 192 << 10
	// A full window may lengthen the base round trip by a quarter, plus queueTarget.
	queueTarget = 10 * time.Millisecond
	// crowdedFor is how long all frames must have been slow before the window shrinks. A queue in the network delays
	// every frame, while a busy processor delays only some.
	crowdedFor = 200 * time.Millisecond
	// maxWayBack limits the allowance for receipts that queue on their way back, so that a silent peer or a wrong clock
	// does little harm. Without a receipt, bytes are presumed to arrive for up to a round trip plus maxWayBack. With
	// one, up to a round trip plus twice maxWayBack is deducted from the measured time.
	maxWayBack = 100 * time.Millisecond
	// While even the smallest window seems too large, the base is measured again at this interval.
	rebasePause = 2 * time.Second
)

// window is a congestion window that reacts to delay. It limits the bytes in flight to what the link delivers in a
// little more than a round trip. QUIC alone slows down only when packets are lost. By then the queue of the narrowest
// link is full, and nothing can overtake in that queue.
//
// The size stays between minWindow and maxWindow. Any receipt can raise it, but it falls only after all frames have been
// slow for longer than crowdedFor. Say that a link carries 10 MB/s and has a base round trip of 40 ms, so that 60 ms are
// allowed:
//
//   - 400 kB are delivered in a round trip of 40 ms. Nothing has queued, so the window doubles to 800 kB.
//   - Those 800 kB take 80 ms, which justifies only 800 * 60/80 = 600 kB. After 200 ms of such round trips, the window
//     shrinks to 600 kB.
//   - Other traffic then builds a queue, and the 600 kB take 120 ms. The window shrinks to 300 kB.
//
// A window that yields to every delay would starve beside traffic that doesn't. So once it is below three quarters of its
// peak, as in the last step, it drains: it keeps only about one small piece in flight, and takes the round trip of that
// piece as the new base. The delay that others cause is then part of the base, and no longer shrinks the window.
type window struct {
	// size is the limit on the bytes in flight. largest is the largest size since forget last reset the window.
	size, largest int
	// base is the shortest round trip since the last drain, or 0. peak is the largest size since then.
	base time.Duration
	peak int
	// drainedAt is when the last drain ended, or 0 if there was none since forget last reset the window.
	drainedAt  time.Duration
	isDraining bool
	// All frames since slowSince were slow, unless it is 0. best is the largest size that one of them has justified.
	slowSince time.Duration
	best      int
	// stall is the length of the pause in the receipts that ended at stalledAt. It is deducted from the round trips of
	// the frames that were in flight then.
	stall, stalledAt time.Duration
	// wasStall means that the previous receipt came after such a pause.
	wasStall bool
	// queuedAt is when a frame was last delayed, and grewAt when the size last proved much too small.
	queuedAt, grewAt time.Duration
}

// allowed returns the round trip that a full window should have.
func (w *window) allowed() time.Duration { return w.base + w.base/4 + queueTarget }

func (w *window) rate() Rate { return rateOf(w.size, w.allowed()) }

// forget resets the window once no frame has queued for SilentAfter, because the congestion may be over. The size returns
// to at least three quarters of the largest one, and may grow in large steps again. The base is kept.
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

// measure adjusts the window when the receipt for a timed frame arrives. delivered counts the bytes that have arrived
// since the frame left, and flying those that were in flight just before the receipt. gap is the time since the previous
// receipt, or since this one could first have come if that is later.
//
// A slow round trip needn't mean a queue. A queue delivers steadily, while a process that waits for a processor delivers
// nothing, and then everything at once. So the longest pause in the receipts during a round trip is deducted from it, if
// that pause is longer than twice queueTarget.
//
// Say that the base is 40 ms, and that the peer doesn't run for 50 ms. The frames in flight take 90 ms, but count as 40 ms,
// so the window doesn't shrink. If the very next receipt comes after a long pause too, the receipts aren't arriving in a
// bunch. Then the link itself is slow, and nothing is deducted.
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
	case isStall && w.wasStall && w.stall > 0: // two pauses in a row: the link is slow
		w.stall = 0
		if w.slowSince == 0 {
			w.slowSince, w.best = w.stalledAt, 0
		}
	case isStall && !w.wasStall && stall > w.stall:
		w.stall, w.stalledAt = stall, now
	}
	w.wasStall = isStall
	queued := max(took-w.stall, w.base)
	// The frame justifies twice what was delivered. If it has queued, it justifies no more than the link delivers in
	// the allowed round trip.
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
	if w.drainedAt != 0 { // the link is shared, and a large step would make the other windows drain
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
// The two clocks needn't agree, because only changes of their difference count. If the quickest receipt arrived when our
// clock was 5,020 ms ahead of the time in it, then one that arrives with a difference of 5,050 ms has queued for 30 ms.
type wayBack struct {
	// least is the smallest difference that was seen. It creeps up by the possible drift, 0.5 ms each second, so that
	// drifting clocks aren't taken for a queue. heardAt is when the last receipt came, or 0.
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
// base round trip. A lone frame of 200 kB that is confirmed after 60 ms, with a base of 40 ms, gives 10 MB/s. Both sums
// are halved whenever one of them passes its limit, so older frames count less and less.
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
