package segments

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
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

var errClosed = errors.New("the log is closed")

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// log is a [Log]. Its frames follow each other from state.start to tail, in one or more segments. A frame that is
// lost keeps its room, as a gap. Only the last segment can have frames that aren't synced.
type log struct {
	store        *store
	volume       volume
	files        *blockGuard
	prefix, head string
	token        uint64 // in the cache of places

	mu       sync.Mutex // keeps a late seal apart from the methods
	state    state
	segments []segment
	// tail is after the last frame, and beforeTail before it, if that place is known.
	tail, beforeTail cursor
	lastTime         int64 // no frame of the present run is later
	checkpoint       int64 // state.synced, as the head has it durably
	// unsealed means that the head file lags behind state, and sealDue that options.later will see to it.
	unsealed, sealDue bool
	// hasNewEpochEnd means that the landmarks have one that may not be durable yet.
	hasNewEpochEnd bool
	// err ends the log's use. What the files show after a failed change may not be what the disk has.
	err error

	room     *room.Disk
	onClosed func() // nil until Attach
	// gaps has those that were found, in order. A change replaces the slice, and sets gapsChanged until it is saved.
	gaps        []*logpb.Gap
	gapsChanged bool
	// unreadable is the last error for which a read has returned zeros.
	unreadable error
	// barren has long ranges of pos without any header. Each search would otherwise read through a large gap again.
	barren  spans
	standIn standIn
	pass    scrubPass
	// filling is what the last patch has left of its gap, and served says where the last patches for other copies have ended.
	filling *logpb.Gap
	served  []servedPatch
	// oldestMs is the time of the first event, or 0 if it has to be looked up.
	oldestMs int64
	// newest is the stretch at the end of the log.
	newest  growingStretch
	writers writers
	sharing sharing
}

// segment reaches up to the next one. So it takes the place of a file that was missing when the log was opened.
type segment struct {
	number uint64
	name   string
	from   cursor
	skip   int64 // the bytes of the file before its first frame
}

// offsetOf returns where the file has a pos.
func (s *segment) offsetOf(pos int64) int64 { return s.skip + pos - s.from.pos }

func (l *log) active() *segment { return &l.segments[len(l.segments)-1] }

// liveBytes is the size of the log's frames.
func (l *log) liveBytes() int64 { return l.tail.pos - l.state.start.pos }

// use runs one of the log's methods.
func (l *log) use(method func() error) error {
	if l.store.later != nil { // a simulation has nothing to keep apart, and must hold no lock while its disk sleeps
		l.mu.Lock()
		defer l.mu.Unlock()
	}
	if l.err != nil {
		return l.err
	}
	return method()
}

// change runs a method that writes.
func (l *log) change(ctx context.Context, method func() error) error {
	return l.use(func() error {
		err := method()
		if err == nil {
			err = l.sealSoon(ctx)
		}
		if !errors.Is(err, storage.ErrDamaged) && !errors.Is(err, ErrFull) { // these leave the files in order
			l.err = err
		}
		return err
	})
}

// ID implements [storage.Log].
func (l *log) ID() topic.ID { return l.state.id }

// Bounds implements [storage.Log].
func (l *log) Bounds() (start, end topic.Position) { return l.start().end, l.tail.end }

// Append implements [storage.Log].
func (l *log) Append(ctx context.Context, batches []storage.Batch) error {
	packed := make([]*logpb.Batch, len(batches))
	for i := range batches {
		packed[i] = logpb.Pack(&batches[i])
		if packed[i].IsLarge() {
			return fmt.Errorf("a batch has %d events in %d bytes, want at most %d with %d", packed[i].Count, packed[i].Weight(), storage.MaxEvents, storage.MaxBytes)
		}
	}
	return l.AppendPacked(ctx, packed)
}

// AppendPacked implements [Log].
func (l *log) AppendPacked(ctx context.Context, batches []*logpb.Batch) error {
	return l.change(ctx, func() error {
		err := l.prepareFor(ctx, l.tail.end, batches)
		if err == nil && slices.ContainsFunc(batches, func(b *logpb.Batch) bool { return b.Count > 0 }) {
			err = l.loadWriters(ctx)
		}
		if err != nil {
			return err
		}
		defer l.noteWriters(batches)
		return l.writeAll(ctx, batches)
	})
}

// writeAll stores batches for which the log is prepared.
func (l *log) writeAll(ctx context.Context, batches []*logpb.Batch) (err error) {
	for err == nil && len(batches) > 0 {
		switch {
		case batches[0].Skip > 0:
			batches, err = batches[1:], l.leap(ctx, batches[0])
		case l.segmentRoom() <= 0:
			err = l.roll(ctx)
		default:
			batches, err = l.write(ctx, batches)
		}
	}
	return err
}

// prepareFor checks batches that follow a position, and upgrades the log for them. A log without events stays in
// version 1, so that creating a partition takes only one file.
func (l *log) prepareFor(ctx context.Context, end topic.Position, batches []*logpb.Batch) error {
	if err := checkBatches(end, batches); err != nil {
		return err
	}
	if slices.ContainsFunc(batches, func(b *logpb.Batch) bool { return b.Count > 0 || b.Compressed || b.Skip > 0 }) {
		return l.upgrade(ctx, formatFor(batches))
	}
	return nil
}

func checkBatches(end topic.Position, batches []*logpb.Batch) error {
	for _, b := range batches {
		// Only the leader unpacks a compressed body to check it.
		isTooLarge := b.Count > kafkabatch.MaxRecords || b.Weight() > logpb.MaxBody || len(b.Events) > kafkabatch.MaxStored
		if isTooLarge || !b.Compressed && b.Check() != nil {
			return fmt.Errorf("a batch has %d events in %d bytes, want at most %d with %d",
				b.Count, b.Weight(), kafkabatch.MaxRecords, kafkabatch.MaxEventBytes)
		}
		if b.Skip < 0 || b.Offset < end.Offset || b.Offset > end.Offset && b.Skip == 0 || storage.Compare(b.End(), end) <= 0 {
			return fmt.Errorf("a batch from offset %d to %+v can't follow %+v", b.Offset, b.End(), end)
		}
		end = b.End()
	}
	return nil
}

// segmentRoom returns how many more bytes the last segment takes. A log that loses batches at its start gets
// segments of half its size, so that deleting them gives space back soon.
func (l *log) segmentRoom() int64 {
	limit := l.store.segmentBytes
	if l.state.start.pos > 0 {
		limit = min(limit, max(l.liveBytes()/2, limit/64, 2*l.store.slackBytes))
	}
	return limit - (l.tail.pos - l.active().from.pos)
}

// write stores at least one batch, with one write.
func (l *log) write(ctx context.Context, batches []*logpb.Batch) (rest []*logpb.Batch, _ error) {
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	data, at, limit := (*buffer)[:0], l.tail.pos, min(l.segmentRoom(), maxWrite)
	tail, beforeTail := l.tail, l.beforeTail
	all := batches
	for ; len(batches) > 0 && batches[0].Skip == 0 && int64(len(data)) < limit; batches = batches[1:] {
		b := batches[0]
		if b.Time < l.lastTime {
			l.state.run++
		}
		l.lastTime = b.Time
		l.noteFrame(tail, b.Epoch)
		data = l.state.appendFrame(data, b, tail.pos, l.state.run, uint32(tail.pos-l.state.synced))
		tail, beforeTail = cursor{at + int64(len(data)), b.End()}, tail
		if b.Count > 0 && (len(batches) == 1 || tail.pos-beforeTail.pos >= largeFrame) {
			l.store.cache.put(l.token, tail.end.Offset, tail.pos)
		}
	}
	*buffer = data
	if err := l.files.Write(ctx, l.active().name, l.active().offsetOf(at), data); err != nil {
		l.cutLandmarks()
		if isLeftAlone(err) && at > l.active().from.pos { // the file ends in a bad block
			return all, l.roll(ctx)
		}
		return nil, l.takeBack(ctx, err)
	}
	before := l.tail.end
	l.tail, l.beforeTail = tail, beforeTail
	l.sharing.onWrite(data)
	l.noteTimes(ctx, before, all[:len(all)-len(batches)])
	return batches, nil
}

// takeBack removes what a write has left before the disk was full, so that the log stays open.
func (l *log) takeBack(ctx context.Context, cause error) error {
	if !filesystem.IsNoSpace(cause) {
		return cause
	}
	if err := l.files.Truncate(ctx, l.active().name, l.active().offsetOf(l.tail.pos)); err != nil {
		return err
	}
	return cmp.Or(l.files.Sync(ctx, l.active().name), orFull(cause))
}

// roll begins a new segment.
func (l *log) roll(ctx context.Context) error {
	if err := l.addSegment(ctx, l.tail, nil); err != nil {
		return err
	}
	return l.save(ctx)
}

// leap stores a batch after a gap. It begins a segment, so that the gap takes no room on the disk until it is filled.
func (l *log) leap(ctx context.Context, b *logpb.Batch) error {
	before, at := l.tail, cursor{l.tail.pos + b.Skip, topic.Position{Epoch: l.tail.end.Epoch, Offset: b.Offset}}
	l.state.run, l.lastTime = l.state.run+1, b.Time
	data := l.state.appendFrame(nil, b, at.pos, l.state.run, 0)
	if err := l.addSegment(ctx, at, data); err != nil {
		return err
	}
	if before == l.state.start { // the leader may not know the size of this gap
		l.state.isStartExact = false
	}
	l.tail = cursor{at.pos + int64(len(data)), b.End()}
	l.beforeTail, l.state.check, l.state.synced = l.tail, l.tail, l.tail.pos
	if err := l.save(ctx); err != nil {
		return err
	}
	_, _, err := l.gapAround(ctx, before.pos)
	return err
}

// addSegment durably creates the next segment with some frames. The caller saves the state.
func (l *log) addSegment(ctx context.Context, from cursor, frames []byte) error {
	if err := l.sync(ctx); err != nil {
		return err
	}
	next, err := l.createSegment(ctx, from)
	if err == nil && len(frames) > 0 {
		err = l.files.Write(ctx, next.name, next.skip, frames)
	}
	if err != nil {
		return orFull(err)
	}
	l.segments = append(l.segments, next)
	l.state.last, l.state.high = next.number, next.number
	return l.files.Sync(ctx, next.name)
}

// createSegment makes the file that follows the last segment. A crash may have left one of that name.
func (l *log) createSegment(ctx context.Context, from cursor) (segment, error) {
	number := l.state.last + 1
	s := segment{number, segmentName(l.prefix, number), from, segmentHeaderSize}
	if err := l.files.Create(ctx, s.name); err != nil {
		return s, err
	}
	if err := l.files.Truncate(ctx, s.name, 0); err != nil {
		return s, err
	}
	return s, l.files.Write(ctx, s.name, 0, encodeSegmentHeader(l.state.salt, number, from))
}

// Sync implements [storage.Log].
func (l *log) Sync(ctx context.Context) error {
	return l.change(ctx, func() error {
		if err := l.syncShared(ctx); err != nil || l.state.synced-l.checkpoint < l.store.checkpointBytes {
			return err
		}
		l.checkpoint = l.state.synced
		if err := l.seal(ctx); err != nil {
			return err
		}
		return l.files.Sync(ctx, l.slots()[0].name)
	})
}

// sync makes the frames durable in their segment.
func (l *log) sync(ctx context.Context) error {
	if l.state.synced == l.tail.pos {
		return l.syncDirty(ctx)
	}
	if err := l.files.Sync(ctx, l.active().name); err != nil {
		return err
	}
	l.sharing.dirty = ""
	l.onSynced()
	return nil
}

func (l *log) onSynced() {
	l.state.synced = l.tail.pos
	l.state.check = l.beforeTail
	l.unsealed = true
	l.sharing.frames = nil
}

// Close implements [storage.Log].
func (l *log) Close() error {
	if l.onClosed != nil {
		defer l.onClosed()
	}
	ctx := context.Background()
	_ = l.use(func() error { // after a failure, the next Open only has more to replay and to read
		l.err = errClosed
		if l.state.journaled {
			if err := l.leaveJournal(ctx); err != nil {
				return err
			}
		} else if !l.sealDue {
			return nil
		}
		return l.seal(ctx)
	})
	l.sharing.journal.onClose(ctx, l)
	return l.files.close()
}
