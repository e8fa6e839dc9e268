package raftsuite

import "time"

// setup is what differs between the clusters of the cases.
type setup struct {
	groups    int
	timers    timers // of the peers
	wholeLog  bool   // no snapshot replaces a part of 100 MB of log, as in the peers by default
	hasTCP    bool   // of our nodes
	longLinks bool   // the replicas are in different regions
}

// timers are the times of a group. Election timeouts are drawn from election to twice as much.
type timers struct{ heartbeat, election time.Duration }

// A peer gets the timers that are better for it in a case.
var (
	// longTimers are this project's defaults. They cost less processor time, and a busy process
	// starts no elections, so they are for proposals.
	longTimers = timers{heartbeat: 100 * time.Millisecond, election: time.Second}
	// shortTimers are for the cases that wait for a timer: failover, transfer and catching up.
	shortTimers = timers{heartbeat: 15 * time.Millisecond, election: 150 * time.Millisecond}
)

const timersSettings = "for proposals heartbeat 100 ms and election 1000–2000 ms, else 15 ms and 150–300 ms"
