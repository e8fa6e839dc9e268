package snapshots

import (
	"sync/atomic"
	"time"
)

// ratePeriod is about the longest that other bulk messages wait behind a window which has grown beyond baseWindow.
const ratePeriod = 500 * time.Millisecond

// window decides how many bytes a sender may have under way. That is at least baseWindow. It is more if the receiver
// takes more, the link has recently carried more in one period, and the other transfers to the node leave room.
type window struct {
	granted uint64         // by the receiver
	sharers *atomic.Uint64 // set by the sender's parent

	period            int64  // the number of the current period
	current, previous uint64 // bytes acknowledged in this period and in the one before
}

func (w *window) acknowledged(now time.Duration, bytes uint64) {
	w.advance(now)
	w.current += bytes
}

func (w *window) size(now time.Duration) uint64 {
	w.advance(now)
	return max(baseWindow, min(w.granted, max(w.current, w.previous), maxWindow/max(w.sharers.Load(), 1)))
}

func (w *window) advance(now time.Duration) {
	switch period := int64(now / ratePeriod); period {
	case w.period:
	case w.period + 1:
		w.period, w.current, w.previous = period, 0, w.current
	default:
		w.period, w.current, w.previous = period, 0, 0
	}
}
