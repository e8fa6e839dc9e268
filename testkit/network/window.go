package network

import (
	"cmp"
	"time"
)

const (
	// firstWindow is QUIC's first congestion window, and maxWindow the most that package remote grants a stream.
	firstWindow, maxWindow = 40 << 10, 6 << 20
	// Even on a short or narrow link, the window may grow to usualWindow.
	usualWindow = 256 << 10
	// A link without a limit gets the window of one that carries so many bytes per second.
	wideLink = 125e6
)

// window is how many bytes of a stream may be unacknowledged. The rest stays in the bounded queue of the session core.
// It begins small, and doubles with each round trip in which it is used (slow start, RFC 9002, section 7.3.1).
// Neither a loss nor a pause shrinks it.
type window struct {
	size, used int
	// acks are on their way back, the oldest first.
	acks []ack
}

type ack struct {
	at   time.Duration
	size int
}

// windowLimit grows with a link that is long and wide, as QUIC's flow control does.
func windowLimit(bandwidth int, roundTrip time.Duration) int {
	return min(max(usualWindow, int(2*float64(cmp.Or(bandwidth, wideLink))*roundTrip.Seconds())), maxWindow)
}

func (w *window) isFull() bool { return w.used > 0 && w.used >= w.size }

// advance takes the acknowledgements that are back by now.
func (w *window) advance(now time.Duration, limit int) {
	count, isNeeded := 0, false
	for ; count < len(w.acks) && w.acks[count].at <= now; count++ {
		if isNeeded = isNeeded || w.used > w.size/2; isNeeded {
			w.size += w.acks[count].size
		}
		w.used -= w.acks[count].size
	}
	w.acks = w.acks[:copy(w.acks, w.acks[count:])]
	w.size = min(max(w.size, firstWindow), limit)
}

// take returns how many of the bytes leave as one piece. Several pieces fill a window, so that it doesn't empty at once.
func (w *window) take(bytes int) int {
	bytes = min(bytes, w.size/4)
	w.used += bytes
	return bytes
}
