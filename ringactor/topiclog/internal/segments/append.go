package segments

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// maxWrite is the size from which an Append is split into several writes.
	maxWrite = 4 << 20
	// largeFrame is the size from which the place after each frame is cached, because a search would read much.
	largeFrame = 16 << 10
)

// appender writes frames, and makes them durable (sync.go). It moves the tail only after a write has succeeded, and
// syncs a segment before it begins the next. Within one run, the times of the frames never fall.
type appender struct {
	options  *options
	files    *logFiles
	sharing  *sharing
	head     *head
	segments *segmentList
	frames   *frameList
	gaps     *gapList
	times    *timeIndex

	// lastTime is at least the time of each frame of the present run.
	lastTime int64
}

func checkBatches(end topic.Position, batches []*logpb.Batch) error {
	for _, b := range batches {
		// Only the leader unpacks a compressed body to check it.
		isTooLarge := b.Weight() > logpb.MaxBody || len(b.Events) > kafkabatch.MaxStored
		if isTooLarge || b.Count > kafkabatch.MaxRecords || !b.Compressed && b.Check() != nil {
			return fmt.Errorf("a batch has %d events in %d bytes, want at most %d with %d",
				b.Count, b.Weight(), kafkabatch.MaxRecords, kafkabatch.MaxEventBytes)
		}
		isMisplaced := b.Skip < 0 || b.Offset < end.Offset || b.Offset > end.Offset && b.Skip == 0
		if isMisplaced || storage.Compare(b.End(), end) <= 0 {
			return fmt.Errorf("a batch from offset %d to %+v can't follow %+v", b.Offset, b.End(), end)
		}
		end = b.End()
	}
	return nil
}

// prepareFor checks batches that follow a position, and upgrades the log for them. A log without events stays in
// version 1, so that creating a partition takes only one file.
func (ap *appender) prepareFor(ctx context.Context, end topic.Position, batches []*logpb.Batch) error {
	if err := checkBatches(end, batches); err != nil {
		return err
	}
	if slices.ContainsFunc(batches, func(b *logpb.Batch) bool { return b.Count > 0 || b.Compressed || b.Skip > 0 }) {
		return ap.head.upgrade(ctx, formatFor(batches), ap.sharing.markFor(ctx, &ap.head.state, batches))
	}
	return nil
}

// writeAll stores batches for which the log is prepared.
func (ap *appender) writeAll(ctx context.Context, batches []*logpb.Batch) (err error) {
	for err == nil && len(batches) > 0 {
		switch {
		case batches[0].Skip > 0:
			batches, err = batches[1:], ap.leap(ctx, batches[0])
		case ap.segmentRoom() <= 0:
			err = ap.roll(ctx)
		default:
			batches, err = ap.write(ctx, batches)
		}
	}
	return err
}

// segmentRoom returns how many more bytes the last segment takes. A log that loses batches at its start gets
// segments of half its size, so that deleting them gives space back soon.
func (ap *appender) segmentRoom() int64 {
	limit := ap.options.segmentBytes
	if ap.head.start.pos > 0 {
		limit = min(limit, max(ap.frames.liveBytes()/2, limit/64, 2*ap.options.slackBytes))
	}
	return limit - (ap.frames.tail.pos - ap.segments.active().from.pos)
}

// write stores at least one batch, with one write.
func (ap *appender) write(ctx context.Context, batches []*logpb.Batch) (rest []*logpb.Batch, _ error) {
	buffer := scratch.Get().(*[]byte)
	defer scratch.Put(buffer)
	data, at, limit := (*buffer)[:0], ap.frames.tail.pos, min(ap.segmentRoom(), maxWrite)
	tail, beforeTail := ap.frames.tail, ap.frames.beforeTail
	all := batches
	for ; len(batches) > 0 && batches[0].Skip == 0 && int64(len(data)) < limit; batches = batches[1:] {
		b := batches[0]
		if b.Time < ap.lastTime {
			ap.head.run++
		}
		ap.lastTime = b.Time
		ap.head.noteFrame(tail, b.Epoch)
		data = ap.head.appendFrame(data, b, tail.pos, ap.head.run, uint32(tail.pos-ap.head.synced))
		tail, beforeTail = cursor{at + int64(len(data)), b.End()}, tail
		if b.Count > 0 && (len(batches) == 1 || tail.pos-beforeTail.pos >= largeFrame) {
			ap.frames.notePlace(tail.end.Offset, tail.pos)
		}
	}
	*buffer = data
	last := ap.segments.active()
	if err := ap.files.Write(ctx, last.name, last.offsetOf(at), data); err != nil {
		ap.head.cutLandmarks(ap.frames.tail)
		if isLeftAlone(err) && at > last.from.pos { // the file ends in a bad block
			return all, ap.roll(ctx)
		}
		return nil, ap.takeBack(ctx, err)
	}
	before := ap.frames.tail.end
	ap.frames.moveTail(tail, beforeTail)
	ap.sharing.onWrite(data)
	ap.times.note(ctx, before, all[:len(all)-len(batches)])
	return batches, nil
}

// takeBack removes what a write has left before the disk was full, so that the log stays open.
func (ap *appender) takeBack(ctx context.Context, cause error) error {
	if !filesystem.IsNoSpace(cause) {
		return cause
	}
	last := ap.segments.active()
	if err := ap.files.Truncate(ctx, last.name, last.offsetOf(ap.frames.tail.pos)); err != nil {
		return err
	}
	return cmp.Or(ap.files.Sync(ctx, last.name), orFull(cause))
}

// roll begins a new segment.
func (ap *appender) roll(ctx context.Context) error {
	if err := ap.addSegment(ctx, ap.frames.tail, nil); err != nil {
		return err
	}
	return ap.head.save(ctx)
}

// leap stores a batch after a gap. It begins a segment, so that the gap takes no room on the disk until it is filled.
func (ap *appender) leap(ctx context.Context, b *logpb.Batch) error {
	before := ap.frames.tail
	at := cursor{before.pos + b.Skip, topic.Position{Epoch: before.end.Epoch, Offset: b.Offset}}
	ap.head.run++
	ap.lastTime = b.Time
	data := ap.head.appendFrame(nil, b, at.pos, ap.head.run, 0)
	if err := ap.addSegment(ctx, at, data); err != nil {
		return err
	}
	if before == ap.head.start { // the leader may not know the size of this gap
		ap.head.isStartExact = false
	}
	end := cursor{at.pos + int64(len(data)), b.End()}
	ap.frames.moveTail(end, end)
	ap.head.syncTo(end, end)
	if err := ap.head.save(ctx); err != nil {
		return err
	}
	_, _, err := ap.gaps.around(ctx, before.pos)
	return err
}

// addSegment durably creates the next segment with some frames. The caller saves the state.
func (ap *appender) addSegment(ctx context.Context, from cursor, frames []byte) error {
	if err := ap.sync(ctx); err != nil {
		return err
	}
	next, err := ap.segments.create(ctx, from)
	if err == nil && len(frames) > 0 {
		err = ap.files.Write(ctx, next.name, next.skip, frames)
	}
	if err != nil {
		return orFull(err)
	}
	ap.segments.add(next)
	ap.head.endWith(next.number)
	return ap.files.Sync(ctx, next.name)
}

// overwrite durably stores batches from a pos on. They get runs of their own, because their former ones are unknown.
func (ap *appender) overwrite(ctx context.Context, pos int64, batches []*logpb.Batch) error {
	if err := ap.head.rescueOlderSlot(ctx); err != nil {
		return err
	}
	ap.lastTime = math.MaxInt64 // the next append begins a run too
	ap.head.outdateSeal()
	for lastTime := int64(math.MaxInt64); len(batches) > 0; {
		i := ap.segments.indexAt(pos)
		s, at := &ap.segments.all[i], pos
		var data []byte
		for ; len(batches) > 0 && pos < ap.segments.endOf(i); batches = batches[1:] {
			if batches[0].Time < lastTime {
				ap.head.run++
			}
			data = ap.head.appendFrame(data, batches[0], pos, ap.head.run, 0)
			pos, lastTime = at+int64(len(data)), batches[0].Time
		}
		if err := ap.segments.restore(ctx, s); err != nil {
			return err
		}
		if err := ap.files.writeDurably(ctx, s.name, s.offsetOf(at), data); err != nil {
			return err
		}
		if err := ap.files.readBack(ctx, s.name, s.offsetOf(at), data); err != nil {
			return err
		}
	}
	return nil
}
