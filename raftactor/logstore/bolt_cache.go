package logstore

import "go.etcd.io/raft/v3/raftpb"

// entryCache keeps the newest log entries of all groups in memory, up to a total size. What was appended first, in any
// group, is evicted first. Neither the cache nor its logs are safe for concurrent use.
type entryCache struct {
	maxBytes, bytes int
	appends         []cachedAppend // oldest first
}

// cachedAppend is the result of one Append: the log has entries up to last.
type cachedAppend struct {
	log  *cachedLog
	last uint64
}

// newEntryCache returns a cache for entries of maxBytes in total. Each entry counts with its data and 1 KiB.
func newEntryCache(maxBytes int) *entryCache { return &entryCache{maxBytes: maxBytes} }

// cachedLog has the newest entries of one group, without a gap.
type cachedLog struct {
	cache   *entryCache
	entries []*raftpb.Entry
	first   uint64 // the index of entries[0]; reading it there is a cache miss
}

// NewLog returns an empty log that counts towards the size of the cache.
func (c *entryCache) NewLog() *cachedLog { return &cachedLog{cache: c} }

// entryCost is far more than the memory of an entry. It limits the number of small entries, because the garbage collector visits each of them.
const entryCost = 1 << 10

func cachedSize(e *raftpb.Entry) int { return entryCost + len(e.GetData()) }

// Len returns the number of entries.
func (l *cachedLog) Len() int { return len(l.entries) }

// Append adds entries that follow those in the log, and evicts the oldest ones of any group if the cache is too large then.
func (l *cachedLog) Append(entries []*raftpb.Entry) {
	if len(entries) == 0 {
		return
	}
	if len(l.entries) == 0 {
		l.first = entries[0].GetIndex()
	}
	c := l.cache
	for _, e := range entries {
		c.bytes += cachedSize(e)
	}
	l.entries = append(l.entries, entries...)
	c.appends = append(c.appends, cachedAppend{l, entries[len(entries)-1].GetIndex()})
	for c.bytes > c.maxBytes && len(c.appends) > 0 {
		oldest := c.appends[0]
		c.appends = c.appends[1:]
		oldest.log.RemoveBefore(oldest.last + 1)
	}
}

// RemoveBefore removes the entries before an index.
func (l *cachedLog) RemoveBefore(index uint64) {
	n := 0
	for n < len(l.entries) && l.first < index {
		l.cache.bytes -= cachedSize(l.entries[n])
		l.entries[n] = nil // the array remains
		n++
		l.first++
	}
	if l.entries = l.entries[n:]; len(l.entries) == 0 {
		l.entries = nil
	}
}

// RemoveFrom removes the entries from an index on.
func (l *cachedLog) RemoveFrom(index uint64) {
	n := len(l.entries)
	for n > 0 && l.entries[n-1].GetIndex() >= index {
		n--
		l.cache.bytes -= cachedSize(l.entries[n])
		l.entries[n] = nil
	}
	l.entries = l.entries[:n]
}

// Clear removes all entries.
func (l *cachedLog) Clear() { l.RemoveFrom(0) }

// Range returns entries [lo, hi), and false unless the log has all of them. hi must not be beyond the end of the log. The caller must not change the slice.
func (l *cachedLog) Range(lo, hi uint64) ([]*raftpb.Entry, bool) {
	if len(l.entries) == 0 || lo < l.first {
		return nil, false
	}
	return l.entries[lo-l.first : hi-l.first], true
}
