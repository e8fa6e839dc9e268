package segments

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// A seal follows a sync after sealDelay. A member of the journal waits longer, because thousands of them may be busy, and
// a replay tells how far each was synced.
const sealDelay, memberSealDelay = time.Second, 10 * time.Second

var errClosed = errors.New("the log is closed")

// log is a [Log]. It only keeps its callers apart, remembers a failure, and passes each call on to its parts.
//
// Each part uses only parts that precede it in this list, and none knows the log. DESIGN.md has a table of them.
type log struct {
	options *options

	files     logFiles
	sharing   sharing
	head      head
	segments  segmentList
	frames    frameList
	gaps      gapList
	writers   writers
	times     timeIndex
	undecided undecidedFile
	appender  appender
	truncator truncator
	mender    mender
	patcher   patcher
	scrubber  scrubber

	mu sync.Mutex // keeps a late seal apart from the methods
	// sealDue means that options.later will seal the head.
	sealDue bool
	// err ends the log's use. What the files show after a failed change may not be what the disk has.
	err error
	// onClosed is nil until Attach.
	onClosed func()
}

// newLog connects the parts of a log that has yet to be loaded.
func newLog(o *options, places *placeCache, v volume, claimed files, prefix string) *log {
	l := &log{options: o}
	files, head, state := &l.files, &l.head, &l.head.state
	segments, frames, gaps := &l.segments, &l.frames, &l.gaps

	l.files = newLogFiles(v, claimed, prefix)
	l.sharing = sharing{files: files, newSalt: o.salt}
	l.head.files = files
	l.head.sharing = &l.sharing
	l.segments = segmentList{files: files, state: state}
	l.frames = frameList{files: files, state: state, segments: segments, places: places, token: places.newToken()}
	l.gaps = gapList{files: files, head: head, segments: segments, frames: frames}
	l.writers = writers{options: o, files: files, head: head, frames: frames}
	l.times = timeIndex{options: o, files: files, head: head, frames: frames}
	l.undecided = undecidedFile{files: files, state: state, segments: segments, frames: frames}
	l.appender = appender{
		options: o, files: files, sharing: &l.sharing, head: head, segments: segments, frames: frames,
		gaps: gaps, times: &l.times, lastTime: math.MinInt64,
	}
	l.truncator = truncator{
		options: o, files: files, head: head, segments: segments, frames: frames,
		gaps: gaps, writers: &l.writers, appender: &l.appender,
	}
	l.mender = mender{head: head, frames: frames, gaps: gaps, appender: &l.appender, truncator: &l.truncator}
	l.patcher = patcher{state: state, frames: frames, gaps: gaps}
	l.scrubber = scrubber{files: files, head: head, segments: segments, frames: frames, gaps: gaps, writers: &l.writers}
	return l
}

// open loads the log, or creates it with the id newID. seen means that some of its files were listed.
func (l *log) open(ctx context.Context, key topic.Key, newID topic.ID, seen bool) error {
	rc := recovery{
		options: l.options, files: &l.files, sharing: &l.sharing, head: &l.head, segments: &l.segments,
		frames: &l.frames, gaps: &l.gaps, appender: &l.appender, truncator: &l.truncator,
	}
	isNew, err := rc.open(ctx, key, newID, seen)
	if err != nil {
		return err
	}
	l.writers.isNewLog = isNew
	return l.head.seal(ctx)
}

// use runs one of the log's methods.
func (l *log) use(method func() error) error {
	if l.options.later != nil { // a simulation has nothing to keep apart, and must hold no lock while its disk sleeps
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

// sealSoon lets many syncs share one seal, if there is a timer.
func (l *log) sealSoon(ctx context.Context) error {
	if l.options.later == nil {
		return l.head.seal(ctx)
	}
	if l.head.unsealed && !l.sealDue {
		l.sealDue = true
		delay := sealDelay
		if l.sharing.isMember() {
			delay = memberSealDelay
		}
		l.options.later(delay, func() {
			_ = l.use(func() error { // the next method reports it
				l.sealDue = false
				l.err = l.head.seal(context.Background())
				l.files.closeIdle(context.Background(), l.segments.active().name)
				return nil
			})
		})
	}
	return nil
}

// Attach implements [Log].
func (l *log) Attach(system *actor.ActorSystem) *room.Disk {
	l.files.room = l.files.volume.room(system)
	l.onClosed = l.files.volume.hold(system)
	l.truncator.allowsLingering = true
	return l.files.room
}

// UseJournal implements [Log].
func (l *log) UseJournal(owner JournalOwner) { l.sharing.allow(owner) }

// ID implements [storage.Log].
func (l *log) ID() topic.ID { return l.head.id }

// Bounds implements [storage.Log].
func (l *log) Bounds() (start, end topic.Position) {
	return l.head.readableStart().end, l.frames.tail.end
}

// Append implements [storage.Log].
func (l *log) Append(ctx context.Context, batches []storage.Batch) error {
	packed := make([]*logpb.Batch, len(batches))
	for i := range batches {
		packed[i] = logpb.Pack(&batches[i])
		if packed[i].IsLarge() {
			return fmt.Errorf("a batch has %d events in %d bytes, want at most %d with %d",
				packed[i].Count, packed[i].Weight(), storage.MaxEvents, storage.MaxBytes)
		}
	}
	return l.AppendPacked(ctx, packed)
}

// AppendPacked implements [Log].
func (l *log) AppendPacked(ctx context.Context, batches []*logpb.Batch) error {
	return l.change(ctx, func() error {
		err := l.appender.prepareFor(ctx, l.frames.tail.end, batches)
		if err == nil && slices.ContainsFunc(batches, hasEvents) {
			err = l.writers.load(ctx)
		}
		if err != nil {
			return err
		}
		defer l.writers.note(batches)
		return l.appender.writeAll(ctx, batches)
	})
}

func hasEvents(b *logpb.Batch) bool { return b.Count > 0 }

// Sync implements [storage.Log].
func (l *log) Sync(ctx context.Context) error {
	return l.change(ctx, func() error {
		if err := l.appender.syncShared(ctx); err != nil {
			return err
		}
		return l.head.checkpointEvery(ctx, l.options.checkpointBytes)
	})
}

// Settle implements [Log].
func (l *log) Settle(ctx context.Context, safe uint64) (status Status, _ error) {
	err := l.change(ctx, func() (err error) {
		if err := l.head.noteSafe(ctx, min(safe, l.frames.tail.end.Offset)); err != nil {
			return err
		}
		if err := l.truncator.settleLingering(ctx); err != nil {
			return err
		}
		if status, err = l.describe(ctx); err != nil {
			return err
		}
		if err := l.writers.settle(ctx, l.gaps.hasNew()); err != nil {
			return err
		}
		if err := l.appender.settleJournal(ctx); err != nil {
			return err
		}
		status.Syncs = l.files.takeSyncs()
		status.Journaled = l.sharing.isMember()
		status.LostJournal = l.sharing.takeLoss()
		return l.gaps.save(ctx)
	})
	return status, err
}

// describe returns the part of the status that the rest of Settle doesn't change.
func (l *log) describe(ctx context.Context) (Status, error) {
	oldestMs, err := l.frames.oldestTime(ctx)
	if err != nil {
		return Status{}, err
	}
	return Status{
		Bytes:        l.frames.tail.pos - l.head.readableStart().pos - l.gaps.bytes(),
		OldestMs:     oldestMs,
		SegmentBytes: l.options.segmentBytes,
		Safe:         l.head.safe,
		Floor:        l.head.floor,
		Gaps:         l.gaps.all,
		Writers:      l.writers.report(),
		SetAside:     l.files.takeSetAside(),
		Lingers:      l.head.lingers(),
	}, nil
}

// Close implements [storage.Log].
func (l *log) Close() error {
	if l.onClosed != nil {
		defer l.onClosed()
	}
	ctx := context.Background()
	_ = l.use(func() error { // after a failure, the next Open only has more to replay and to read
		l.err = errClosed
		if l.sharing.isMember() {
			if err := l.appender.checkpoint(ctx); err != nil {
				return err
			}
		} else if !l.sealDue {
			return nil
		}
		return l.head.seal(ctx)
	})
	l.sharing.journal.onClose(ctx, &l.sharing)
	return l.files.close()
}
