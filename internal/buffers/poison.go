package buffers

import (
	"bytes"
	"sync/atomic"
)

// mark fills a poisoned buffer from its beginning to its end.
const mark = "!this buffer has been given back"

var isPoisoning atomic.Bool

// Poison is for tests. From now on each buffer is overwritten when it is given back, so that code which still reads it
// fails at once, and not only when somebody else happens to get it. Giving a buffer back twice panics.
func Poison() { isPoisoning.Store(true) }

func poison(b []byte) {
	if !isPoisoning.Load() {
		return
	}
	b = b[:cap(b)]
	if bytes.HasPrefix(b, []byte(mark)) {
		panic("a buffer was given back twice, or was filled from one that had been given back")
	}
	for n := copy(b, mark); n < len(b); n *= 2 {
		copy(b[n:], b[:n])
	}
}

// unmark lets the new owner give a buffer back without having written to it.
func unmark(b []byte) {
	if isPoisoning.Load() {
		b[:1][0] = 0
	}
}
