package segments

import "sync"

// placeCache remembers where a Read of an offset has to begin, so that a reader who goes on where it has stopped, or
// where an Append has, needs no search. All logs share it. It has a fixed size, and a new entry replaces any other.
type placeCache struct {
	size int

	mu      sync.Mutex
	entries []place
	tokens  uint64
}

// place says at which pos a read of an offset begins, in the log with a token.
type place struct {
	token, offset uint64
	pos           int64
}

// newToken returns a number under which a log stores its entries. A log invalidates them all by taking a new token.
func (c *placeCache) newToken() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tokens++
	return c.tokens
}

func (c *placeCache) entry(token, offset uint64) *place {
	if c.entries == nil {
		c.entries = make([]place, c.size)
	}
	hash := (token*0xc2b2ae3d27d4eb4f + offset) * 0x9e3779b97f4a7c15
	return &c.entries[(hash>>32)*uint64(c.size)>>32]
}

func (c *placeCache) put(token, offset uint64, pos int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*c.entry(token, offset) = place{token, offset, pos}
}

func (c *placeCache) get(token, offset uint64) (pos int64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entry(token, offset)
	return e.pos, e.token == token && e.offset == offset
}
