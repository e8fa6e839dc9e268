// Package backoff computes pauses and timeouts that double with each failure, up to a limit, and keeps the times at which they end.
// It also limits the rate of log messages.
//
// It reads no clock and draws no random numbers, so simulated code can use it. A caller that wants
// jitter adds it from its own source.
package backoff

import (
	"math/bits"
	"time"
)

// A Policy is the series Min, 2 × Min, 4 × Min and so on, in which no value exceeds Max.
type Policy struct{ Min, Max time.Duration }

// At returns the value after n doublings. It is for callers that count their failures, and any
// count is safe: one below 1 gives Min, and a large one gives Max.
func (p Policy) At(n int) time.Duration {
	if n >= bits.LeadingZeros64(uint64(p.Min)) {
		return p.Max
	}
	return min(p.Min<<max(n, 0), p.Max)
}

// After returns the value that follows last. It is for callers that remember their last pause, and
// set it to zero to start over.
func (p Policy) After(last time.Duration) time.Duration {
	return min(max(2*last, p.Min), p.Max)
}
