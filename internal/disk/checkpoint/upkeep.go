package checkpoint

import (
	"cmp"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
)

const (
	// tendInterval is the time between two looks at all files.
	tendInterval = time.Second

	// idleAfter is how long after the last change of its state a file counts as idle.
	idleAfter = 5 * time.Second

	// A file is scrubbed firstScrub after it was opened, and then every scrubInterval, in parts.
	firstScrub    = 10 * time.Minute
	scrubInterval = 24 * time.Hour
	scrubRetry    = time.Minute
	scrubBytes    = 1 << 20
	scrubPause    = 100 * time.Millisecond
)

// tending is the state of [Store.Tend].
type tending struct {
	lookAt    time.Duration
	scrubbing *group
	scrubAt   time.Duration // of its next part
	merging   merging
	low       *lowered.Limits
}

// upkeep is what is done for an open file in the background.
type upkeep struct {
	written   bool          // since the last look
	lastWrite time.Duration // the last look that found a new checkpoint
	idleAt    time.Duration // see idleAfter
	scrubAt   time.Duration // 0 before the first look
	mergeAt   time.Duration // the earliest time of the next merge
	held      uint64        // what only older trees need, which is counted as a temporary file
	wipe      fileWipe
}

// LowerLimits must be called by the goroutine that calls [Store.Tend].
func (s *Store) LowerLimits(low *lowered.Limits) { s.tending.low = low }

// Tend does the next bounded step of merging and scrubbing files, and returns the time until it is
// to be called again. now is that of a monotonic clock. Only one goroutine may call it at a time.
func (s *Store) Tend(now time.Duration) time.Duration {
	t := &s.tending
	if now >= t.lookAt {
		t.lookAt = now + tendInterval
		s.look(now)
	}
	if t.scrubbing != nil && now >= t.scrubAt {
		if t.scrubAt = now + scrubPause; t.scrubbing.step(now, (*group).scrubPart) {
			t.scrubbing, t.lookAt = nil, min(t.lookAt, t.scrubAt)
		}
	}
	next := min(t.lookAt, now+s.merge(now))
	if t.scrubbing != nil {
		next = min(next, t.scrubAt)
	}
	return next - now
}

// earliest finds the group whose work has been due for the longest time, so that each gets its turn.
type earliest struct {
	group *group
	due   time.Duration
}

func (e *earliest) offer(g *group, due time.Duration) {
	if e.group == nil || due < e.due {
		e.group, e.due = g, due
	}
}

// survey is what a look finds out about all files.
type survey struct {
	free                    uint64 // on the disk; the highest number if that is unknown
	total, largest, records uint64
	piece                   uint64
	layers                  int
	toScrub                 earliest
}

// look measures all files, and chooses the work for the next second.
func (s *Store) look(now time.Duration) {
	t, found := &s.tending, survey{free: s.freeBytes()}
	for _, g := range s.all() {
		g.step(now, found.add)
	}
	t.scrubbing = cmp.Or(t.scrubbing, found.toScrub.group)
	s.largest.Store(found.largest)
	s.records.Store(found.records)
	s.judge()
	s.room.held.Store(found.piece)
	s.meter.fileBytes.Set(float64(found.total))
	s.meter.layers.Set(float64(found.layers))
}

func (s *survey) add(g *group, now time.Duration) (done bool) {
	size, u, t := g.file.Size(), &g.upkeep, &g.store.tending
	s.total, s.layers = s.total+size.File, max(s.layers, size.Layers)
	s.largest = max(s.largest, size.Records+uint64(len(g.file.Head())))
	s.records += size.Records
	s.piece = max(s.piece, size.Piece)
	if u.written || g.unsettled {
		u.written, u.lastWrite, u.idleAt = false, now, now+idleAfter
	}
	if g.busy.Swap(false) {
		u.idleAt = now + idleAfter
	}
	if u.scrubAt == 0 {
		u.scrubAt = now + t.low.Duration(lowered.ScrubInterval, firstScrub)
	}
	if now >= u.scrubAt {
		s.toScrub.offer(g, u.scrubAt)
	}
	if size.Layers > 0 && now >= u.mergeAt {
		t.merging.add(merger{g, g.file, now >= u.idleAt})
	}
	g.releaseOldTrees(size, s.free, now)
	return true
}

// releaseOldTrees gives back the room of what merges have replaced, unless it is still needed.
func (g *group) releaseOldTrees(size Size, free uint64, now time.Duration) {
	if size.Previous > 0 && now >= g.upkeep.lastWrite+tendInterval {
		g.previous.Retire()
		g.file.DropPrevious()
		size = g.file.Size()
	}
	scratch := &g.store.scratch
	scratch.set(&g.upkeep.held, size.Previous+size.Pinned)
	if size.Pinned > 0 && scratch.overflows(free) {
		g.giveUpKept()
	}
}

// step calls f if the group has a sound, open file. It reports whether the work on it has ended.
func (g *group) step(now time.Duration, f func(*group, time.Duration) bool) (done bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.file == nil || g.err() != nil {
		return true
	}
	return f(g, now)
}

func (g *group) scrubPart(now time.Duration) (done bool) {
	low := g.store.tending.low
	done, err := g.file.Scrub(low.Int(lowered.ScrubPartBytes, scrubBytes))
	if err != nil {
		_ = g.failed(err) // the owner is told of damage
		g.upkeep.scrubAt = now + scrubRetry
		return true
	}
	g.store.meter.scrubbed.Add(min(scrubBytes, g.file.Size().Records))
	if done {
		g.upkeep.scrubAt = now + low.Duration(lowered.ScrubInterval, scrubInterval)
	}
	return done
}
