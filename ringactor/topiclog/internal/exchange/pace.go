package exchange

import "time"

const (
	minPace, maxPace = 64 << 10, window
	// These are the delays that catching up and readers may add to a link, and so to the writes of other partitions.
	// Readers give way first, because catching up is a repair.
	bulkTarget, pagesTarget = 15 * time.Millisecond, 10 * time.Millisecond
	// A queue delays every frame. A busy processor delays only some, so the window shrinks only after so long without a quick one.
	crowdedFor = 200 * time.Millisecond
	// If even the smallest window is too slow for so long, the path itself has probably become longer.
	rebaseAfter = 30 * time.Second
)

// pace sizes the window of a lane by delay, in the manner of LEDBAT (RFC 6817). QUIC alone slows down only when
// packets are lost, by which time the queue of the narrowest link is full.
type pace struct {
	window int
	target time.Duration
	// base is the shortest round trip that was seen, or 0.
	base time.Duration
	// quickAt is when a frame was last quick, cutAt when the window last shrank, and easyAt when it was last above its
	// minimum or the link had room.
	quickAt, cutAt, easyAt time.Duration
}

func newPace(target time.Duration) pace { return pace{window: minPace, target: target} }

// measure takes the round trip of one frame. A window that isn't full says nothing about a larger one.
func (p *pace) measure(sentAt, now time.Duration, bytes int, isFull bool) {
	took := now - sentAt
	if p.base == 0 || took < p.base || sentAt-p.easyAt > rebaseAfter {
		p.base = max(took, 1)
	}
	isCrowded := took > p.base+p.target
	if !isCrowded || p.window > minPace {
		p.easyAt = now
	}
	switch {
	case !isCrowded:
		if p.quickAt = now; isFull {
			p.window = min(p.window+bytes/4, maxPace)
		}
	case sentAt >= p.cutAt && sentAt-p.quickAt > crowdedFor: // once in each round trip
		p.window, p.cutAt = max(p.window*3/4, minPace), now
	}
}

// piece returns the size of a frame.
func (p *pace) piece() int { return min(max(p.window/4, minPace/2), 192<<10) }

// grant returns how much a replica reads at once.
func (p *pace) grant() int { return min(p.window, 1<<20) }

// takes estimates how long so many bytes need to arrive, after those that are on their way.
func (p *pace) takes(bytes int) time.Duration {
	return (p.base + p.target) * time.Duration(bytes+p.window) / time.Duration(p.window)
}
