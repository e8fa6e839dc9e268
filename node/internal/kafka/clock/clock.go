// Package clock has the time by which the server for Kafka's clients measures how old things are.
package clock

import "time"

// A Clock counts the time since a server has started. It is monotonic, and its readings fit into an atomic.
type Clock struct{ began time.Time }

// New returns a clock that starts now.
func New() Clock { return Clock{time.Now()} }

// Now is never 0, so 0 can stand for "never".
func (c Clock) Now() time.Duration { return time.Since(c.began) + 1 }
