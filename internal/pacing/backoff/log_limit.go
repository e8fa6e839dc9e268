package backoff

import "time"

// A LogLimit keeps a log message to one line in an interval. Its zero value lets the next line pass. It is not safe for
// concurrent use.
type LogLimit struct {
	next  time.Duration
	count int
}

// Add counts an event at a time of the boot clock. If a line is due, it returns the number of events since the last
// line, including this one. Otherwise it returns 0.
func (l *LogLimit) Add(now, interval time.Duration) int {
	l.count++
	if now < l.next {
		return 0
	}
	count := l.count
	*l = LogLimit{next: now + interval}
	return count
}
