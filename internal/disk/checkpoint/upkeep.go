package checkpoint

import (
	"cmp"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/process/lowered"
)

const (
	// tendInterval is the time between two looks at all files.
	tendInterval = time.Second

	// A file is replaced with a copy when it has more than wasteFactor times what its records need.
	// bbolt fills its pages by a half to three quarters.
	wasteFactor = 2.25
	wasteBytes  = 256 << 10
	// Long keys and some sizes of values fill pages far less. A file whose last copy needed more than
	// wasteFactor is copied again only when it has regainFactor times that.
	regainFactor = 1.25
	// busyFor is for how long after a checkpoint the free pages for the next one are no waste.
	busyFor = 30 * time.Second
	// A file that is losing its records is copied only when it has lost few for shrinkPause: less than
	// wasteBytes, or than one in shrinkShare. An earlier copy would be of records that are about to go.
	shrinkPause = 5 * time.Second
	shrinkShare = 256
	// copyPause is the time between two parts of a copy, and copyRetry that after a failure.
	copyPause = 10 * time.Millisecond
	copyRetry = time.Minute

	// A file is scrubbed firstScrub after it was opened, and then every scrubInterval, in parts.
	firstScrub    = 10 * time.Minute
	scrubInterval = 24 * time.Hour
	scrubBytes    = 1 << 20
	scrubPause    = 100 * time.Millisecond
)

// tending is the state of [Store.Tend].
type tending struct {
	lookAt    time.Duration
	copying   *group
	copyAt    time.Duration // of its next part
	scrubbing *group
	low       *lowered.Limits
	scrubAt   time.Duration // of its next part
}

// upkeep is what is done for an open file in the background.
type upkeep struct {
	written   bool          // since the last look
	busyUntil time.Duration // see busyFor
	copyAt    time.Duration // the earliest time of the next copy
	scrubAt   time.Duration // 0 before the first look

	records      uint64        // Size.Records at the last look without waste, or when it has last shrunk since
	shrinksUntil time.Duration // see shrinkPause

	changed bool    // by a checkpoint since the last copy began
	needs   float64 // the bytes that the last copy used for each byte of its records; 0 before the first

	copy     File   // nil unless a copy is being made
	copiedTo string // it has the records below this key
	copied   uint64 // the size with which it is counted as a temporary file
}

// LowerLimits must be called by the goroutine that calls [Store.Tend].
func (s *Store) LowerLimits(low *lowered.Limits) { s.tending.low = low }

// Tend does the next bounded step of copying or scrubbing a file, and returns the time until it is
// to be called again. now is that of a monotonic clock. Only one goroutine may call it at a time.
func (s *Store) Tend(now time.Duration) time.Duration {
	t := &s.tending
	if now >= t.lookAt {
		t.lookAt = now + tendInterval
		s.look(now)
	}
	if t.copying != nil && now >= t.copyAt {
		if t.copyAt = now + copyPause; t.copying.step(now, (*group).copyPart) {
			t.copying, t.lookAt = nil, now+copyPause
		}
	}
	if t.scrubbing != nil && now >= t.scrubAt {
		if t.scrubAt = now + scrubPause; t.scrubbing.step(now, (*group).scrubPart) {
			t.scrubbing, t.lookAt = nil, min(t.lookAt, t.scrubAt)
		}
	}
	next := t.lookAt
	if t.copying != nil {
		next = min(next, t.copyAt)
	}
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

// look measures all files, and chooses the next one to copy and the next one to scrub.
func (s *Store) look(now time.Duration) {
	var total, largest uint64
	var toCopy, toScrub earliest
	t := &s.tending
	for _, g := range s.all() {
		g.step(now, func(g *group, _ time.Duration) bool {
			size, u := g.file.Size(), &g.upkeep
			total, largest = total+size.File, max(largest, size.Records)
			if u.written {
				u.written, u.busyUntil = false, now+busyFor
			}
			if u.scrubAt == 0 {
				u.scrubAt = now + t.low.Duration(lowered.ScrubInterval, firstScrub)
			}
			wasteful := u.isWasteful(size, now)
			u.noteRecords(size.Records, wasteful, now)
			due := wasteful && (now >= u.shrinksUntil || s.Cramped())
			if now >= u.copyAt && len(g.pins) == 0 && (u.copy != nil || due) {
				toCopy.offer(g, u.copyAt)
			}
			if now >= u.scrubAt {
				toScrub.offer(g, u.scrubAt)
			}
			return true
		})
	}
	t.copying, t.scrubbing = cmp.Or(t.copying, toCopy.group), cmp.Or(t.scrubbing, toScrub.group)
	s.largest.Store(largest)
	s.meter.fileBytes.Set(float64(total))
}

// noteRecords finds out whether the file is shrinking. A wasteful file must get smaller each time, so
// records that come and go can't put its copy off for ever.
func (u *upkeep) noteRecords(records uint64, wasteful bool, now time.Duration) {
	shrinks := records+max(wasteBytes, records/shrinkShare) < u.records
	if shrinks {
		u.shrinksUntil = now + shrinkPause
	}
	if shrinks || !wasteful {
		u.records = records
	}
}

// isWasteful reports whether a copy of the file would be much smaller.
func (u *upkeep) isWasteful(size Size, now time.Duration) bool {
	if u.needs != 0 && !u.changed {
		return false
	}
	allowed := uint64(max(wasteFactor, regainFactor*u.needs)*float64(size.Records)) + wasteBytes
	if now < u.busyUntil {
		allowed += 2 * min(size.Written, size.Records)
	}
	return size.File > allowed
}

// step calls f if the group has a sound, open file. It reports whether the work on it has ended.
func (g *group) step(now time.Duration, f func(*group, time.Duration) bool) (done bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.file == nil || g.err() != nil {
		g.abandonCopy()
		return true
	}
	return f(g, now)
}

func (g *group) scrubPart(now time.Duration) (done bool) {
	low := g.store.tending.low
	done, err := g.file.Scrub(low.Int(lowered.ScrubPartBytes, scrubBytes))
	if err != nil {
		_ = g.damaged(err) // the owner is told
		return true
	}
	g.store.meter.scrubbed.Add(min(scrubBytes, g.file.Size().Records))
	if done {
		g.upkeep.scrubAt = now + low.Duration(lowered.ScrubInterval, scrubInterval)
	}
	return done
}

// copyPart copies further records to a new file, which replaces the old one once it has all.
// Checkpoints go on meanwhile, and are written to both.
func (g *group) copyPart(now time.Duration) (done bool) {
	u := &g.upkeep
	u.copyAt = now + copyRetry
	if u.copy == nil {
		if free, known := g.store.disk.Free(); known && free < roomForCopy(g.file.Size().Records) {
			return true
		}
		file, err := g.store.disk.Create(g.name)
		if err != nil {
			return true
		}
		u.copy, u.copiedTo, u.changed = file, "", false
	}
	var next part
	from, complete := u.copiedTo, true
	if stored.Catch(func() {
		g.last.Records.Scan(from, func(k, v []byte) bool {
			complete = next.add(stored.Change{Key: string(k), Value: v}) && next.bytes < g.store.tending.low.Int(lowered.CopyPartBytes, partBytes)
			u.copiedTo = string(k) + "\x00"
			return complete
		})
	}) != nil {
		g.abandonCopy()
		return true
	}
	g.store.meter.compacted.Add(uint64(next.bytes))
	if next.bytes > 0 && next.writeTo(u.copy) != nil {
		g.abandonCopy()
		return true
	}
	g.countCopy(u.copy.Size().File)
	switch {
	case !complete:
		return false
	case len(g.pins) > 0 || g.unsettled: // other files have their turn meanwhile
		u.copyAt = now + copyPause
	default:
		g.switchToCopy(now)
	}
	return true
}

// countCopy counts the copy as a temporary file of a size.
func (g *group) countCopy(bytes uint64) {
	g.store.scratch.add(int64(bytes) - int64(g.upkeep.copied))
	g.upkeep.copied = bytes
}

// extendCopy makes the changes of a checkpoint in the part that is copied already.
func (g *group) extendCopy(changes stored.Changes) {
	u := &g.upkeep
	if u.copy == nil {
		return
	}
	copied := func(yield func(stored.Change) bool) {
		for c := range changes {
			if c.Key < u.copiedTo && !yield(c) {
				return
			}
		}
	}
	var err error
	if fault := stored.Catch(func() { err = u.copy.Write(copied, nil) }); fault != nil || err != nil {
		g.abandonCopy()
	}
}

// switchToCopy replaces the file. Both have the same checkpoint, so a crash may leave either.
func (g *group) switchToCopy(now time.Duration) {
	u := &g.upkeep
	if u.copy.Write(slices.Values([]stored.Change{}), g.file.Head()) != nil {
		g.abandonCopy()
		return
	}
	if err := u.copy.Publish(); err != nil {
		g.abandonCopy()
		_ = g.damaged(err) // it is unknown which file the next start finds
		return
	}
	g.previous.Retire()
	g.last.Records.Replace(u.copy.Tree())
	_ = g.file.Close() // the next start removes it otherwise
	g.file, u.copy, u.copyAt = u.copy, nil, now
	g.countCopy(0)
	size := g.file.Size()
	u.needs = max(float64(size.Used-min(size.Used, wasteBytes))/float64(max(size.Records, 1)), 1)
	g.store.meter.compactions.Add(1)
}

func (g *group) abandonCopy() {
	if u := &g.upkeep; u.copy != nil {
		_ = u.copy.Close() // the next start removes it otherwise
		u.copy, u.changed = nil, true
		g.countCopy(0)
	}
}
