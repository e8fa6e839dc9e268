package checkpoint

import (
	"errors"
	"fmt"
	"math"
	"sync"

	"github.com/hupe1980/rivven-cluster/actors"
)

// scratchStep is how many bytes a temporary file takes from the disk at a time.
const scratchStep = 256 << 10

// errNoRoom is the error of a temporary file that would take the disk's reserve.
var errNoRoom = errors.New("the disk has only the room that checkpoints need: delete data, or give the node more disk")

// scratch counts the bytes of temporary files: snapshots, and what pins keep.
// They may use all of the disk but the reserve. So that they also work on a disk that is nearly full,
// together they may always have a quarter of the reserve, and one snapshot may have any size.
type scratch struct {
	disk    Disk
	size    actors.Gauge
	refused actors.Counter

	mu       sync.Mutex
	reserve  uint64
	bytes    uint64
	snapshot *temp // the one that may take the reserve, or nil
}

// SetReserve sets the bytes that the disk keeps free for checkpoints.
func (s *Store) SetReserve(bytes uint64) {
	s.scratch.mu.Lock()
	defer s.scratch.mu.Unlock()
	s.scratch.reserve = bytes
}

// Free returns the free bytes of the disk, and false if they are unknown. Temporary files count as free.
func (s *Store) Free() (uint64, bool) {
	c := &s.scratch
	c.mu.Lock()
	defer c.mu.Unlock()
	free, known := c.disk.Free()
	return free + c.bytes, known
}

func (s *Store) freeBytes() uint64 {
	if free, known := s.disk.Free(); known {
		return free
	}
	return math.MaxUint64
}

// overflows reports whether the temporary files take more of the reserve than they may.
func (c *scratch) overflows(free uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return free < c.reserve && c.bytes > c.reserve/4
}

func (c *scratch) reserved() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reserve
}

// take counts further bytes of a temporary file, unless they don't fit.
func (c *scratch) take(bytes uint64, t *temp) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if free, known := c.disk.Free(); known && free < c.reserve+bytes && c.bytes+bytes > c.reserve/4 {
		if c.snapshot != nil && c.snapshot != t {
			c.refused.Add(1)
			return fmt.Errorf("%d MiB are free: %w", free>>20, errNoRoom)
		}
		c.snapshot = t
	}
	c.bytes += bytes
	c.size.Set(float64(c.bytes))
	return nil
}

// add counts bytes that are written already. A negative number gives them back.
func (c *scratch) add(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes += uint64(bytes)
	c.size.Set(float64(c.bytes))
}

// set changes a size that is counted.
func (c *scratch) set(counted *uint64, bytes uint64) {
	c.add(int64(bytes) - int64(*counted))
	*counted = bytes
}

// temp is the temporary file of a snapshot, which is counted.
type temp struct {
	Temp
	of             *scratch
	written, taken uint64
}

func (c *scratch) create() (Temp, error) {
	file, err := c.disk.Temp()
	if err != nil {
		return nil, err
	}
	return &temp{Temp: file, of: c}, nil
}

func (t *temp) Write(p []byte) (int, error) {
	if t.written += uint64(len(p)); t.written > t.taken {
		more := max(t.written-t.taken, min(t.written, scratchStep))
		if err := t.of.take(more, t); err != nil {
			return 0, err
		}
		t.taken += more
	}
	return t.Temp.Write(p)
}

func (t *temp) Close() error {
	err := t.Temp.Close()
	t.of.add(-int64(t.taken))
	t.taken = 0
	t.of.mu.Lock()
	defer t.of.mu.Unlock()
	if t.of.snapshot == t {
		t.of.snapshot = nil
	}
	return err
}
