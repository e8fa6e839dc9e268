package protocol

import "time"

// RouterClock lets a server follow the clock of a router, late by the time that the router's last message has taken.
// A router that gets this time back in Replies learns the round trip, without the time that its requests have waited.
type RouterClock struct {
	sentUs   int64
	received time.Duration
}

// Set is called for each message of the router.
func (c *RouterClock) Set(m *Requests, now time.Duration) { *c = RouterClock{m.GetClockUs(), now} }

// Micros returns the router's time, or 0 if the router doesn't send it.
func (c RouterClock) Micros(now time.Duration) int64 {
	if c.sentUs == 0 {
		return 0
	}
	return c.sentUs + (now - c.received).Microseconds()
}
