package segments

import (
	"context"
	"errors"
	"syscall"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// truncator removes batches from either end of a log. Each change first saves a state that lists what is left over,
// and only then removes that, so a crash leaves the old bounds or the new ones. It also keeps the gaps, the landmarks
// and the table of writers within the bounds.
type truncator struct {
	options  *options
	files    *logFiles
	head     *head
	segments *segmentList
	frames   *frameList
	gaps     *gapList
	writers  *writers
	appender *appender

	// allowsLingering means that somebody will call RemoveLingering in time (linger.go).
	allowsLingering bool
}

// truncateEnd removes the batches after a position. It fails if a gap hides that place.
func (tr *truncator) truncateEnd(ctx context.Context, end topic.Position) error {
	if err := tr.appender.sync(ctx); err != nil || storage.Compare(end, tr.frames.tail.end) >= 0 {
		return err
	}
	b, err := tr.frames.searchAfter(ctx, end)
	if err != nil {
		return err
	}
	if b.hasGap() && storage.Compare(b.before.end, end) < 0 {
		return tr.gaps.damaged(ctx, b.before.pos)
	}
	return tr.cutAt(ctx, b.before, b.before)
}

// cutAt makes the log end at a synced place. Open will verify the frames from check on.
func (tr *truncator) cutAt(ctx context.Context, end, check cursor) error {
	tr.segments.keepUpTo(end.pos)
	tr.frames.moveTail(end, check)
	tr.frames.forgetPlaces()
	tr.head.cutAt(end, check, tr.segments.active().number)
	tr.writers.rewind()
	tr.onNewBounds()
	if err := tr.segments.restore(ctx, tr.segments.active()); err != nil {
		return err
	}
	return tr.commit(ctx)
}

// onNewBounds cuts all that the log knows about places to its bounds.
func (tr *truncator) onNewBounds() {
	tr.gaps.cutToBounds()
	tr.frames.onBoundsMoved()
	tr.head.cutLandmarks(tr.frames.tail)
	tr.head.cutLingering(tr.frames.tail)
	tr.head.cutFloor(tr.frames.tail)
}

// restart empties the log, and takes over what another copy knows of the writers before the start. stamps may be nil.
func (tr *truncator) restart(ctx context.Context, start topic.Position, stamps *logpb.Stamps) error {
	if err := tr.writers.forget(ctx); err != nil { // they may belong to another history
		return err
	}
	memo := &logpb.Memo{}
	if stamps != nil {
		memo.Stamps = &logpb.Stamps{Batches: stamps.Batches, Since: stamps.Since}
	}
	if err := tr.head.writeMemo(ctx, memo); err != nil {
		return err
	}
	if err := tr.reset(ctx, start); err != nil {
		return err
	}
	_, err := tr.writers.adopt(ctx, stamps.GetWriters())
	return err
}

// giveUpEnd makes the log end at a synced place, under a new id.
func (tr *truncator) giveUpEnd(ctx context.Context, end cursor, newID topic.ID) error {
	tr.head.id = newID
	return tr.cutAt(ctx, end, end)
}

// reset removes all frames and segments, and makes the log begin at a position.
func (tr *truncator) reset(ctx context.Context, start topic.Position) error {
	at := cursor{tr.frames.tail.pos, start}
	tr.head.resetTo(at)
	tr.segments.reset()
	tr.frames.moveTail(at, at)
	tr.frames.forgetPlaces()
	tr.onNewBounds()
	return tr.commit(ctx)
}

// truncateStart makes the log begin where a batch ends.
func (tr *truncator) truncateStart(ctx context.Context, start topic.Position) error {
	if storage.Compare(start, tr.head.readableStart().end) <= 0 {
		return nil
	}
	at, isExact, err := tr.frames.placeOfStart(ctx, start)
	if err != nil {
		return err
	}
	if isExact && tr.mayLinger(at) {
		return tr.noteTrim(ctx, at)
	}
	return tr.trim(ctx, at, isExact)
}

// trim removes the frames before a place from the files, once the table of writers can do without them.
func (tr *truncator) trim(ctx context.Context, at cursor, isExact bool) error {
	if err := tr.appender.sync(ctx); err != nil {
		return err
	}
	if err := tr.writers.load(ctx); err != nil {
		return err
	}
	if err := tr.writers.save(ctx, at.end); err != nil {
		return err
	}
	if err := tr.removeBefore(ctx, at, isExact); err != nil {
		return err
	}
	return tr.writers.onTrimmed(ctx)
}

// removeBefore removes the frames before a synced place, and keeps their last stamps in the memo.
func (tr *truncator) removeBefore(ctx context.Context, at cursor, isExact bool) error {
	stamps, err := tr.writers.stampsBefore(ctx, at)
	if err != nil {
		return err
	}
	if err := tr.head.writeMemo(ctx, &logpb.Memo{Stamps: stamps, Gaps: tr.gaps.all}); err != nil {
		return err
	}
	if at.end == tr.frames.tail.end {
		return tr.reset(ctx, at.end)
	}
	if err := tr.moveStart(ctx, at, isExact); err != nil {
		return err
	}
	return tr.freeFirstSegment(ctx)
}

// moveStart makes the log begin at a synced place, and deletes the segments before it.
func (tr *truncator) moveStart(ctx context.Context, at cursor, isExact bool) error {
	tr.segments.keepFrom(at.pos)
	tr.head.startAt(at, isExact, tr.segments.all[0].number)
	tr.onNewBounds()
	return tr.commit(ctx)
}

// freeFirstSegment gives back the disk space of the frames before the start. It punches a hole, which works even on a full
// disk. But not every file system has holes, so it also copies a log that has become small. If 60 MiB of the first segment
// are removed and 2 MiB are left, it copies those to a new segment, and deletes the old one. With 20 MiB removed and 40
// left, it only punches the hole.
func (tr *truncator) freeFirstSegment(ctx context.Context) error {
	first, live := &tr.segments.all[0], tr.frames.liveBytes()
	removed := tr.head.start.pos - first.from.pos
	tr.files.punch(ctx, first.name, first.skip, removed)
	isWorthCopying := removed > live+tr.options.slackBytes && live <= tr.options.segmentBytes
	if !isWorthCopying || len(tr.gaps.all) > 0 || !tr.files.room.Spare(int(live)) {
		return nil
	}
	defer tr.files.room.Done(int(live))
	return tr.compact(ctx)
}

// compact copies the whole log into one new segment. It is for a log that is smaller than what its first segment has
// before the start, so it frees more than it writes, and never copies more than a segment.
func (tr *truncator) compact(ctx context.Context) error {
	s := &tr.head.state
	s.high = s.last + 1 // so that the next Open removes half a copy
	if err := tr.head.save(ctx); err != nil {
		return err
	}
	next, err := tr.segments.create(ctx, s.start)
	if err == nil {
		err = tr.frames.copyTo(ctx, s.start.pos, &next)
	}
	if filesystem.IsNoSpace(err) || errors.Is(err, syscall.EIO) {
		return tr.tidy(ctx) // the log works as it is, and the next TruncateStart tries again
	}
	if err != nil {
		return err
	}
	if err := tr.files.Sync(ctx, next.name); err != nil {
		return err
	}
	tr.segments.keepOnly(next)
	s.first = next.number
	s.endWith(next.number)
	return tr.commit(ctx)
}

// commit saves a state that has lost segments or the end of one, and then removes those.
func (tr *truncator) commit(ctx context.Context) error {
	if err := tr.head.save(ctx); err != nil {
		return err
	}
	return tr.tidy(ctx)
}

// tidy removes what the saved state says is left over.
func (tr *truncator) tidy(ctx context.Context) error {
	s := &tr.head.state
	if !s.cut && s.low == s.first && s.high == s.last {
		return nil
	}
	if s.low == 0 && s.first > 0 {
		if err := tr.files.Truncate(ctx, tr.files.headName, headSize); err != nil {
			return err
		}
		if err := tr.files.Sync(ctx, tr.files.headName); err != nil {
			return err
		}
	}
	if err := tr.files.removeSegments(ctx, s.low, s.first); err != nil {
		return err
	}
	if err := tr.files.removeSegments(ctx, max(s.low, s.last+1), s.high+1); err != nil {
		return err
	}
	if s.cut {
		last := tr.segments.active()
		if err := tr.files.Truncate(ctx, last.name, last.offsetOf(s.synced)); err != nil {
			return err
		}
		if err := tr.files.Sync(ctx, last.name); err != nil {
			return err
		}
	}
	s.onTidied()
	return tr.head.save(ctx)
}
