package table

import "github.com/hupe1980/rivven-cluster/internal/disk/stored"

const (
	// A cursor reads at most so many records at once, and ends a run once it has so many bytes.
	runRecords = 512
	runBytes   = 128 << 10
	// cachedBytes is how much of a range is read through the node's cache. Short ranges are often
	// read again, while a long one would push everything else out.
	cachedBytes = 64 << 10
)

// A cursor reads the records of one table from a checkpoint, in ascending order. It searches the
// tree once for each run of records. The first run has one record and each further one twice as many,
// so a caller that stops early has paid for at most twice what it used.
//
// It holds no lock between calls, because its caller may read the same checkpoint meanwhile.
type cursor struct {
	prefix string // no run goes beyond the keys that have it

	run   []record
	next  int  // the records of run before it are used up
	ended bool // run has the last records with the prefix
	limit int  // of the records of the last run
	bytes int  // of all runs
}

type record struct{ key, value []byte }

// from returns the first record whose key is not below k. It never goes back: records that an
// earlier call has passed are not returned.
func (c *cursor) from(l *lower, k string) (string, []byte, bool) {
	for c.next < len(c.run) && string(c.run[c.next].key) < k {
		c.next++
	}
	if c.next == len(c.run) && !c.ended {
		c.read(l.base, l.prefix+k, l.prefix+c.prefix)
	}
	if c.next == len(c.run) {
		return "", nil, false
	}
	r := c.run[c.next]
	return string(r.key), r.value, true
}

// read replaces the run. Its arguments begin with the id of the table.
func (c *cursor) read(base *stored.Version, from, prefix string) {
	visitFrom := base.Walk
	if c.bytes >= cachedBytes {
		visitFrom = base.Scan
	}
	c.run, c.next, c.ended, c.limit = c.run[:0], 0, true, min(max(2*c.limit, 1), runRecords)
	end := c.bytes + runBytes
	visitFrom(from, func(k, v []byte) bool {
		if len(k) < len(prefix) || string(k[:len(prefix)]) != prefix {
			return false
		}
		c.run = append(c.run, record{k[1:], v})
		c.bytes += len(k) + len(v)
		c.ended = len(c.run) < c.limit && c.bytes < end // true only if no further record is visited
		return c.ended
	})
}
