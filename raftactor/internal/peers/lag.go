package peers

import (
	"sort"
	"time"
)

const (
	lagResolution = 50 * time.Millisecond
	lagSamplesMax = 512
)

// Lag remembers when entries were appended, so that a leader can tell for how long a follower has been behind. When it is full it forgets every
// second sample: a long lag is less exact.
type Lag struct{ samples []lagSample }

// lagSample says that entries from first on were appended at that time or later.
type lagSample struct {
	first uint64
	at    time.Duration
}

// Note notes that entries from first on were appended. It replaces earlier entries with the same or a higher index.
func (c *Lag) Note(first uint64, at time.Duration) {
	n := len(c.samples)
	for n > 0 && c.samples[n-1].first >= first {
		n--
	}
	if c.samples = c.samples[:n]; n > 0 && at-c.samples[n-1].at < lagResolution {
		return
	}
	if n == lagSamplesMax {
		for i := range lagSamplesMax / 2 {
			c.samples[i] = c.samples[2*i]
		}
		c.samples = c.samples[:lagSamplesMax/2]
	}
	c.samples = append(c.samples, lagSample{first, at})
}

// Of returns how long ago the entry after match was appended. last is the last index of the log. For entries before the first sample the result is a lower bound.
func (c *Lag) Of(match, last uint64, now time.Duration) time.Duration {
	if match >= last || len(c.samples) == 0 {
		return 0
	}
	i := sort.Search(len(c.samples), func(i int) bool { return c.samples[i].first > match+1 })
	return now - c.samples[max(i, 1)-1].at
}
