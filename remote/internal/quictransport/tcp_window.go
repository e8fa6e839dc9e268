package quictransport

import (
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
)

const (
	// unackedBytesMax is the largest window, as for a QUIC stream.
	unackedBytesMax = streamWindowMax
	bulkWindowMin   = 128 << 10
	bulkQueueTime   = 15 * time.Millisecond
)

// ackBytes is how much the receiver reads before it acknowledges without a delay. It is at most half of any window, so a sender whose window
// is full never waits for ackDelay.
func ackBytes(class actors.Class) int {
	if class == actors.Bulk {
		return bulkWindowMin / 2
	}
	return 256 << 10
}

// tcpWindow limits the unacknowledged bytes of a TCP connection.
//
// A transfer always has more to send, so cubic would fill the queue of the slowest router, in which messages of class Control wait too.
// The window of Bulk therefore begins small, and grows to the most that was acknowledged within one span: one and a half of the shortest round
// trips, plus bulkQueueTime. At 12 MB/s and 10 ms that is 360 kB, of which 120 kB are on the wire and the rest wait for 20 ms. The window
// never shrinks, so other traffic can't starve a transfer, and the next connection begins afresh.
//
// The other classes have the largest window at once, because their bursts are urgent.
type tcpWindow struct {
	size int
	span time.Duration

	// The current sample began at this time, with this count of acknowledged bytes.
	since time.Time
	from  uint64
}

func newTCPWindow(class actors.Class, minRoundTrip time.Duration, now time.Time) tcpWindow {
	w := tcpWindow{size: unackedBytesMax, span: minRoundTrip*3/2 + bulkQueueTime, since: now}
	if class == actors.Bulk {
		w.size = bulkWindowMin
	}
	return w
}

func (w *tcpWindow) onAck(count uint64, now time.Time) {
	elapsed := now.Sub(w.since)
	if elapsed < w.span {
		return
	}
	inOneSpan := float64(count-w.from) * w.span.Seconds() / elapsed.Seconds()
	w.size = max(w.size, int(min(inOneSpan, unackedBytesMax)))
	w.since, w.from = now, count
}
