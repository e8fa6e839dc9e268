package elections

import "time"

// backoffMax is the largest factor by which election timeouts grow while elections fail.
const backoffMax = 16

// Clock turns time into ticks of RawNode. It slows RawNode's clock down while elections fail. A vote waits for two writes, the candidate's and
// the voter's. If these take longer than the election timeout, each candidate would give up before its votes arrive, and disturb the next one.
type Clock struct {
	last    time.Duration // up to which time has been turned into ticks; 0: the next tick counts as one
	ledTerm uint64        // the last term that had a leader, as far as this replica knows
	skipped int           // ticks that RawNode did not get
}

// Restart makes the next call of Advance count one tick, however long ago the last one was.
func (c *Clock) Restart() { c.last = 0 }

// Advance returns how many ticks have passed since the last call, and how many of them RawNode gets. After a pause it counts limit ticks at most, which is a heartbeat
// interval: with more, elections would begin before the messages that wait in the mailbox are read.
func (c *Clock) Advance(now, tick time.Duration, limit int, term uint64, hasLeader bool) (passed, forNode int) {
	if c.last == 0 || c.last > now {
		c.last = now - tick
	}
	passed = int((now - c.last) / tick)
	c.last += time.Duration(passed) * tick
	if passed > limit {
		passed, c.last = limit, now
	}
	factor := c.backoff(term, hasLeader)
	for range passed {
		if c.skipped++; c.skipped >= factor {
			c.skipped = 0
			forNode++
		}
	}
	return passed, forNode
}

// backoff returns how many ticks make one of RawNode's: 1 while there is a leader and for the first election without one, and twice as many for
// each further election. All voters see the terms grow, so all of them wait longer.
func (c *Clock) backoff(term uint64, hasLeader bool) int {
	if hasLeader || c.ledTerm == 0 {
		c.ledTerm = term
	}
	failed := 0
	if term > c.ledTerm {
		failed = int(min(term-c.ledTerm-1, backoffMax))
	}
	return min(1<<failed, backoffMax)
}
