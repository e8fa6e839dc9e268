package segments

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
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

// log is a storage.Log. Its frames follow each other without gaps, from state.start to tail, in one or more segments.
// Only the last segment can have frames that aren't synced.
type log struct {
	store        *store
	volume       volume
	files        files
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
	// err ends the log's use. What the files show after a failed change may not be what the disk has.
	err error
}

type segment struct {
	name string
	from cursor
	skip int64 // the bytes of the file before its first frame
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
		if !errors.Is(err, storage.ErrDamaged) { // that is found before anything is written
			l.err = err
		}
		return err
	})
}

func (l *log) damaged(pos int64, offset uint64) error {
	s := &l.segments[l.segmentAt(pos)]
	return fmt.Errorf("%w: %s has no intact batch at byte %d, near offset %d", storage.ErrDamaged, l.volume.describe(s.name), s.offsetOf(pos), offset)
}

// ID implements [storage.Log].
func (l *log) ID() topic.ID { return l.state.id }

// Bounds implements [storage.Log].
func (l *log) Bounds() (start, end topic.Position) { return l.state.start.end, l.tail.end }

// Append implements [storage.Log].
func (l *log) Append(ctx context.Context, batches []storage.Batch) error {
	return l.change(ctx, func() error {
		err := checkBatches(l.tail.end, batches)
		for err == nil && len(batches) > 0 {
			if l.room() <= 0 {
				if err := l.roll(ctx); err != nil {
					return err
				}
			}
			batches, err = l.write(ctx, batches)
		}
		return err
	})
}

func checkBatches(end topic.Position, batches []storage.Batch) error {
	for i := range batches {
		b, size := &batches[i], 0
		for _, event := range b.Events {
			size += len(event)
		}
		if size > storage.MaxBytes || len(b.Events) > storage.MaxEvents {
			return fmt.Errorf("a batch has %d events with %d bytes, want at most %d with %d", len(b.Events), size, storage.MaxEvents, storage.MaxBytes)
		}
		if b.Offset != end.Offset || storage.Compare(b.End(), end) <= 0 {
			return fmt.Errorf("a batch from offset %d to %+v can't follow %+v", b.Offset, b.End(), end)
		}
		end = b.End()
	}
	return nil
}

// room returns how many more bytes the last segment takes. A log that loses batches at its start gets
// segments of half its size, so that deleting them gives space back soon.
func (l *log) room() int64 {
	limit := l.store.segmentBytes
	if l.state.start.pos > 0 {
		limit = min(limit, max(l.liveBytes()/2, limit/64, 2*l.store.slackBytes))
	}
	return limit - (l.tail.pos - l.active().from.pos)
}

// write stores at least one batch, with one write.
func (l *log) write(ctx context.Context, batches []storage.Batch) (rest []storage.Batch, _ error) {
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	data, at, limit := (*buffer)[:0], l.tail.pos, min(l.room(), maxWrite)
	tail, beforeTail := l.tail, l.beforeTail
	for ; len(batches) > 0 && int64(len(data)) < limit; batches = batches[1:] {
		b := &batches[0]
		if b.Time < l.lastTime {
			l.state.run++
		}
		l.lastTime = b.Time
		data = appendFrame(data, b, l.state.salt, tail.pos, l.state.run, uint32(tail.pos-l.state.synced))
		tail, beforeTail = cursor{at + int64(len(data)), b.End()}, tail
		if len(b.Events) > 0 && (len(batches) == 1 || tail.pos-beforeTail.pos >= largeFrame) {
			l.store.cache.put(l.token, tail.end.Offset, tail.pos)
		}
	}
	*buffer = data
	if err := l.files.Write(ctx, l.active().name, l.active().offsetOf(at), data); err != nil {
		return nil, err
	}
	l.tail, l.beforeTail = tail, beforeTail
	return batches, nil
}

// roll begins a new segment.
func (l *log) roll(ctx context.Context) error {
	if err := l.sync(ctx); err != nil {
		return err
	}
	next, err := l.createSegment(ctx, l.tail)
	if err != nil {
		return err
	}
	if err := l.files.Sync(ctx, next.name); err != nil {
		return err
	}
	l.segments = append(l.segments, next)
	l.state.last++
	l.state.high = l.state.last
	return l.save(ctx)
}

// createSegment makes the file that follows the last segment. A crash may have left one of that name.
func (l *log) createSegment(ctx context.Context, from cursor) (segment, error) {
	number := l.state.last + 1
	s := segment{segmentName(l.prefix, number), from, segmentHeaderSize}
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
		if err := l.sync(ctx); err != nil || l.state.synced-l.checkpoint < l.store.checkpointBytes {
			return err
		}
		l.checkpoint = l.state.synced
		if err := l.seal(ctx); err != nil {
			return err
		}
		return l.files.Sync(ctx, l.head)
	})
}

func (l *log) sync(ctx context.Context) error {
	if l.state.synced == l.tail.pos {
		return nil
	}
	if err := l.files.Sync(ctx, l.active().name); err != nil {
		return err
	}
	l.state.synced, l.state.check, l.unsealed = l.tail.pos, l.beforeTail, true
	return nil
}

// Close implements [storage.Log].
func (l *log) Close() error {
	_ = l.use(func() error { // without the seal, the next Open only has more to read
		l.err = errClosed
		if !l.sealDue {
			return nil
		}
		return l.seal(context.Background())
	})
	return l.files.close()
}
