package segments

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// Producers give their records any times, so a search by those can't bisect. A log with records therefore notes the highest
// time of each stretch of a few megabytes, and a search passes over the stretches that are too old.
//
// Say that the offsets 0 to 999 have the highest time 50, 1,000 to 1,999 have 90, and 2,000 to 2,999 have 70. A search for
// the time 80 skips the first stretch without reading it, and scans the second.
//
// The file of stretches is only a cache, and is never synced. Each entry has its own checksum, and is true of every log that
// contains its end, because such logs have the same batches up to there. So truncations, crashes and mending needn't know
// the file. What no valid entry covers is read by the first search that comes to it, which adds the entry.

// maxStretches limits the file to 52 KiB. When it is full, the smallest neighbours are joined.
const maxStretches = 1024

// timeIndex keeps the file of stretches.
type timeIndex struct {
	options *options
	files   *logFiles
	head    *head
	frames  *frameList

	// newest is the stretch at the end of the log. It counts only while the log contains its end, like any other.
	newest growingStretch
}

// A stretch is an entry of the time index. It covers the events from an offset up to a position, and latest is the
// highest time of their records.
type stretch struct {
	from   uint64
	end    topic.Position
	latest int64
}

// growingStretch is a stretch that isn't in the file yet. weight is its size without compression.
type growingStretch struct {
	stretch
	weight int64
}

func stretchAfter(at topic.Position) growingStretch {
	return growingStretch{stretch: stretch{from: at.Offset, end: at, latest: logpb.NoTime}}
}

func (s *growingStretch) add(b *logpb.Batch) {
	s.end = b.End()
	s.latest = max(s.latest, b.Latest())
	s.weight += int64(frameHeaderSize + b.Weight())
}

// note is called with batches that were just written after a position.
func (ti *timeIndex) note(ctx context.Context, after topic.Position, batches []*logpb.Batch) {
	if !ti.head.hasTimes() {
		return
	}
	if ti.newest.end != after || ti.newest.weight == 0 { // the log was opened, truncated or reset, or has a gap
		ti.newest = stretchAfter(after)
	}
	for _, b := range batches {
		ti.newest.add(b)
	}
	if ti.newest.weight >= ti.options.checkpointBytes {
		ti.saveStretch(ctx, ti.newest.stretch)
		ti.newest = growingStretch{}
	}
}

// saveStretch ignores errors, because they only cost a later search some reading.
func (ti *timeIndex) saveStretch(ctx context.Context, s stretch) {
	if !ti.head.hasTimes() || ti.files.room.Full() {
		return
	}
	size, err := ti.files.size(ctx, ti.files.timesName())
	if errors.Is(err, fs.ErrNotExist) {
		err = ti.files.Create(ctx, ti.files.timesName())
	}
	list, at := []stretch{s}, size/stretchSize*stretchSize
	if err == nil && at >= maxStretches*stretchSize {
		list, at = append(joinStretches(ti.loadStretches(ctx), maxStretches/2), s), 0
		err = ti.files.Truncate(ctx, ti.files.timesName(), 0)
	}
	if err != nil {
		return
	}
	var data []byte
	for _, s := range list {
		entry := encodeRecord(timesMagic, ti.head.salt, s.from, s.end.Epoch, s.end.Offset, uint64(s.latest))
		data = append(data, entry...)
	}
	_ = ti.files.note(ctx, ti.files.timesName(), at, data)
}

// loadStretches returns the valid stretches that reach beyond the log's start, ordered by their beginnings. They may overlap.
func (ti *timeIndex) loadStretches(ctx context.Context) []stretch {
	data := make([]byte, maxStretches*stretchSize)
	size, _, _ := ti.files.read(ctx, ti.files.timesName(), 0, data) // what can't be read has no valid checksum
	list := []stretch{ti.newest.stretch}
	for entry := range slices.Chunk(data[:size], stretchSize) {
		var f [5]uint64
		if decodeRecord(entry, timesMagic, f[:]) && f[0] == ti.head.salt {
			list = append(list, stretch{f[1], topic.Position{Epoch: f[2], Offset: f[3]}, int64(f[4])})
		}
	}
	epochEnds := map[uint64]topic.Position{}
	list = slices.DeleteFunc(list, func(s stretch) bool {
		if s.end.Offset <= max(s.from, ti.head.readableStart().end.Offset) {
			return true
		}
		end, isKnown := epochEnds[s.end.Epoch]
		if !isKnown {
			end = ti.frames.reachOf(ctx, s.end.Epoch)
			epochEnds[s.end.Epoch] = end
		}
		return end.Epoch != s.end.Epoch || end.Offset < s.end.Offset
	})
	slices.SortStableFunc(list, func(a, b stretch) int { return cmp.Compare(a.from, b.from) })
	return list
}

// joinStretches shortens an ordered list to a length, by joining the neighbours that have the fewest events together.
func joinStretches(list []stretch, length int) []stretch {
	for len(list) > length {
		best := -1
		events := func(i int) uint64 { return max(list[i].end.Offset, list[i+1].end.Offset) - list[i].from }
		for i := range len(list) - 1 {
			if list[i+1].from <= list[i].end.Offset && (best < 0 || events(i) < events(best)) {
				best = i
			}
		}
		if best < 0 { // no two touch
			return list[len(list)-length:]
		}
		first, second := &list[best], list[best+1]
		first.latest = max(first.latest, second.latest)
		if second.end.Offset > first.end.Offset {
			first.end = second.end
		}
		list = slices.Delete(list, best+1, best+2)
	}
	return list
}

// skipOlder passes over the stretches that are older than a time, and then reads at most one.
func (ti *timeIndex) skipOlder(ctx context.Context, from uint64, ms int64) (next, peak uint64, err error) {
	next = from
	start, uncoveredTo, highest := ti.head.readableStart().end.Offset, ti.frames.tail.end.Offset, int64(logpb.NoTime)
	if !ti.head.hasRecords || from < start {
		return from, 0, nil
	}
	// Without the upgrade, an idle log from an older release would be read again each time.
	if _, err := ti.head.tryUpgrade(ctx); err != nil {
		return from, 0, err
	}
	for _, s := range ti.loadStretches(ctx) {
		if s.from >= start && s.latest > highest {
			peak, highest = s.from, s.latest
		}
		switch {
		case s.end.Offset <= next:
		case s.from <= next && s.latest < ms:
			next = s.end.Offset
		default:
			uncoveredTo = min(uncoveredTo, s.from)
		}
	}
	if next < ti.frames.tail.end.Offset {
		next, err = ti.scanOlder(ctx, next, uncoveredTo, ms)
	}
	return next, peak, err
}

// scanOlder reads at most one stretch, and returns the offset up to which the batches are older than a time. It stops at damage,
// which the caller's read then reports. No stretch covers the events up to uncoveredTo, so it saves what it learns about those.
func (ti *timeIndex) scanOlder(ctx context.Context, from, uncoveredTo uint64, ms int64) (uint64, error) {
	pos, err := ti.frames.locate(ctx, from)
	scanned := stretchAfter(topic.Position{Offset: from})
	isNew := from < uncoveredTo
	for err == nil && scanned.weight < ti.options.checkpointBytes && (!isNew || scanned.end.Offset < uncoveredTo) {
		var batches []*logpb.Batch
		batches, pos, err = ti.frames.read(ctx, pos, int(min(ti.options.checkpointBytes/4, storage.MaxBytes)), nil)
		if len(batches) == 0 {
			return scanned.end.Offset, err
		}
		for _, b := range batches {
			passed := scanned.end.Offset
			scanned.add(b)
			if scanned.latest >= ms || b.Offset > passed {
				return passed, nil
			}
		}
	}
	// A small rest at the end of the log is cheap to read again.
	if err == nil && isNew && scanned.end.Offset < ti.frames.tail.end.Offset {
		ti.saveStretch(ctx, scanned.stretch)
	}
	return scanned.end.Offset, err
}
