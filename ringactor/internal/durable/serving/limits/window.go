package limits

import (
	"cmp"
	"slices"
	"time"
)

// Window is a sliding window of the recent starts under a rate limit. Unlike a token bucket, which lets a burst through
// on top of its refill, it keeps every stretch of time within the rate. The zero value is empty.
type Window struct {
	stamps []stamp // the oldest first
	count  int
}

type stamp struct {
	at    time.Duration
	count int
}

// Add records that count attempts started at the given time.
func (w *Window) Add(at time.Duration, count int) {
	if count <= 0 {
		return
	}
	i, found := slices.BinarySearchFunc(w.stamps, at, func(s stamp, at time.Duration) int { return cmp.Compare(s.at, at) })
	if !found {
		w.stamps = slices.Insert(w.stamps, i, stamp{at: at})
	}
	w.stamps[i].count += count
	w.count += count
}

// Count forgets the starts that are as old as per, and returns the number of the others.
func (w *Window) Count(now, per time.Duration) int {
	for len(w.stamps) > 0 && w.stamps[0].at+per <= now {
		w.count -= w.stamps[0].count
		w.stamps = w.stamps[1:]
	}
	return w.count
}

// ShrinksAt returns when the oldest start leaves a window of length per. The window must not be empty.
func (w *Window) ShrinksAt(per time.Duration) time.Duration { return w.stamps[0].at + per }

// maxPause is the longest Per for which all starts are held back for a whole period after the record of
// starts was lost.
const maxPause = 15 * time.Second

// fill treats the rate as used up, after the record of recent starts was lost. The capacity returns when the period is
// over, which keeps the rate whatever the lost starts were. For a long period it returns gradually instead, and no
// faster than the known starts allow.
func (w *Window) fill(now time.Duration, r Rule) {
	known := *w
	*w = Window{}
	steps := int64(min(r.Starts, windowSteps))
	if r.Per <= maxPause {
		steps = min(steps, 1)
	}
	used := max(r.Starts, known.Count(now, r.Per))
	for i := int64(1); i <= steps; i++ {
		freeAt := now + r.Per*time.Duration(i)/time.Duration(steps)
		left := max(r.Starts-int(int64(r.Starts)*i/steps), known.Count(freeAt, r.Per))
		w.Add(freeAt-r.Per, used-left)
		used = left
	}
	for _, s := range known.stamps { // starts whose time was rounded up into the future
		w.Add(s.at, s.count)
	}
}

// windowSteps is the number of intervals into which a rate's period is divided, which bounds the size of its window.
const windowSteps = 128

// stampFor rounds the time of a start up to the window's resolution. It adds a moment, because a node may report a
// start just before the attempt's goroutine runs.
func stampFor(now, per time.Duration) time.Duration {
	step := per / windowSteps
	return (now + min(step, 10*time.Millisecond)).Truncate(step) + step
}
