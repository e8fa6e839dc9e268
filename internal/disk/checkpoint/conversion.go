package checkpoint

import (
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/process/lowered"
)

// A Paged file is converted by copying its records to a Sorted one, in parts and one file at a time.
// Checkpoints go on meanwhile, and are written to both. When the copy is published, both have the
// same checkpoint, so a crash may leave either.
//
// Until the conversion may begin, the same copy gives the free pages of a file back to a disk that is full.

const (
	// copyPause is the time between two parts of a copy, and copyRetry that after a failure.
	copyPause = 10 * time.Millisecond
	copyRetry = time.Minute
)

// Conversion describes the open files that are still [Paged].
type Conversion struct {
	Begun bool // see [Store.UseSorted]
	Files int
	Bytes uint64 // of the records that aren't copied yet
	// Lacking is how much more room the disk needs for the largest of them, or 0.
	Lacking uint64
	// Failure is why the last attempt at one of them has failed, or nil.
	Failure error
}

// Conversion returns what [Store.Tend] has found in the last second.
func (s *Store) Conversion() Conversion {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conversion
}

func (s *survey) addPaged(g *group, size Size, now time.Duration) {
	c, u := &s.conversion, &g.upkeep
	c.Begun, c.Files, c.Bytes = g.store.sorted.Load(), c.Files+1, c.Bytes+size.Records
	if u.copyErr != nil {
		c.Failure = fmt.Errorf("group %s: %w", g.name, u.copyErr)
	}
	switch needed := room.ForCopy(size.Records); {
	case !c.Begun && (size.Unused < max(size.File/2, partBytes) || s.free < needed || !g.store.Cramped()):
	case u.copy != nil:
		c.Bytes -= min(size.Records, u.copy.Size().Records)
	case s.free < needed:
		c.Lacking = max(c.Lacking, needed-s.free)
	case now >= u.copyAt && len(g.pins) == 0:
		s.toCopy.offer(g, u.copyAt)
	}
}

// copyPart copies further records to the new file, which replaces the old one once it has all.
func (g *group) copyPart(now time.Duration) (done bool) {
	u := &g.upkeep
	if u.copy == nil {
		if g.file.Format() != Paged || now < u.copyAt { // it was replaced or abandoned meanwhile
			return true
		}
		u.copy, u.copyErr = g.store.create(g.name)
		u.copiedTo = ""
	}
	u.copyAt = now + copyRetry
	if u.copy == nil {
		return true
	}
	var next part
	complete := true
	err := stored.Catch(func() {
		g.last.Records.Scan(stored.From(u.copiedTo), func(k, v []byte) bool {
			complete = next.add(stored.Change{Key: string(k), Value: v}) && next.bytes < g.store.tending.low.Int(lowered.CopyPartBytes, partBytes)
			u.copiedTo = string(k) + "\x00"
			return complete
		})
	})
	if err == nil && next.bytes > 0 {
		g.store.meter.converted.Add(uint64(next.bytes))
		err = next.writeTo(u.copy)
	}
	if err != nil {
		g.failCopy(err)
		return true
	}
	g.store.scratch.set(&u.copied, u.copy.Size().File)
	if !complete || len(g.pins) > 0 || g.unsettled {
		return false
	}
	g.switchToCopy(now)
	return true
}

// extendCopy makes the changes of a checkpoint in the part that is copied already.
func (g *group) extendCopy(changes stored.Changes) {
	u := &g.upkeep
	if u.copy == nil {
		return
	}
	copied := func(yield func(stored.Change) bool) {
		changes.All()(func(c stored.Change) bool { return c.Key < u.copiedTo && yield(c) })
	}
	if err := u.copy.Write(stored.Changes{Sorted: copied}, nil); err != nil { // switchToCopy adds their growth
		g.failCopy(err)
	}
}

func (g *group) switchToCopy(now time.Duration) {
	u := &g.upkeep
	uncounted := stored.Changes{Growth: int64(g.file.Size().Records) - int64(u.copy.Size().Records)}
	if err := u.copy.Write(uncounted, g.file.Head()); err != nil {
		g.failCopy(err)
		return
	}
	if err := u.copy.Publish(); err != nil {
		g.failCopy(err)
		_ = g.failed(err) // except after a shortage, it is unknown which file the next start finds
		return
	}
	g.previous.Retire()
	g.last.Records.Replace(u.copy.Tree())
	_ = g.file.Close() // the next start removes it otherwise
	g.file, u.copy, u.copyAt = u.copy, nil, now
	g.store.scratch.set(&u.copied, 0)
}

// failCopy leaves the conversion to a later attempt.
func (g *group) failCopy(err error) {
	g.upkeep.copyErr = err
	g.abandonCopy()
}

func (g *group) abandonCopy() {
	if u := &g.upkeep; u.copy != nil {
		_ = u.copy.Close() // the next start removes it otherwise
		u.copy = nil
		g.store.scratch.set(&u.copied, 0)
	}
}
