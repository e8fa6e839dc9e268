package segments

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/writertable"
)

// unfinishedLog returns the log that a file marks as unfinished. Half of a restored log looks like an intact one, and
// might be elected.
func unfinishedLog(name string) (_ topic.Key, isMark bool) {
	prefix, ok := strings.CutSuffix(name, restoringSuffix)
	if !ok {
		return topic.Key{}, false
	}
	key, _, ok := parseName(prefix + headSuffix)
	return key, ok
}

func interruptedRestore(mark string) error {
	return fmt.Errorf(`%s shows that a restore was interrupted: stop the node and run "backup restore" again, or delete all files of each log that has such a mark`, mark)
}

// restoredFolder is a [logcopy.Folder].
type restoredFolder struct {
	store  *store
	host   topic.Host
	volume volume
	had    map[topic.Key]bool
}

// OpenFolder implements [logcopy.Store].
func (s *store) OpenFolder(ctx context.Context, node uint64, dataDir string) (logcopy.Folder, error) {
	host := topic.Host{Node: node, DataDir: dataDir}
	v, err := s.volume(host)
	if err != nil {
		return nil, err
	}
	f := &restoredFolder{store: s, host: host, volume: v, had: map[topic.Key]bool{}}
	if err := f.Abort(ctx); err != nil {
		return nil, err
	}
	keys, err := s.List(ctx, host)
	for _, key := range keys {
		f.had[key] = true
	}
	return f, err
}

func (f *restoredFolder) Path() string { return f.volume.describe("") }

func (f *restoredFolder) Had(key logcopy.Key) bool { return f.had[topic.Key(key)] }

func (f *restoredFolder) Open(ctx context.Context, key logcopy.Key, id uint64) (logcopy.Copy, error) {
	opened, err := f.store.Open(ctx, f.host, topic.Key(key), topic.ID(id))
	if err != nil {
		return nil, err
	}
	l := opened.(*log)
	// Without a saved table of writers, a large log would forget them when its node starts.
	l.KeepWriters(new(writertable.Budget).Limit(writertable.Count{}))
	if l.frames.tail.end == (topic.Position{}) {
		if err := l.files.Create(ctx, l.files.prefix+restoringSuffix); err != nil {
			return nil, errors.Join(err, l.Close())
		}
	}
	return restoredLog{l}, nil
}

func (f *restoredFolder) Commit(ctx context.Context) error {
	return f.removeMarks(ctx, func(topic.Key) error { return nil })
}

func (f *restoredFolder) Abort(ctx context.Context) error {
	return f.removeMarks(ctx, func(key topic.Key) error { return f.store.Drop(ctx, f.host, key) })
}

func (f *restoredFolder) removeMarks(ctx context.Context, first func(topic.Key) error) error {
	names, err := f.volume.list(ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		key, isMark := unfinishedLog(name)
		if !isMark {
			continue
		}
		if err := first(key); err != nil {
			return err
		}
		files, err := f.volume.claim(ctx, strings.TrimSuffix(name, restoringSuffix))
		if err != nil {
			return err
		}
		if err := errors.Join(files.Remove(ctx, name), files.close()); err != nil {
			return err
		}
	}
	return nil
}

// restoredLog is a [logcopy.Copy].
type restoredLog struct{ log *log }

func (r restoredLog) End() logcopy.Position { return logcopy.Position(r.log.frames.tail.end) }

func (r restoredLog) EpochEnd(ctx context.Context, epoch uint64) (logcopy.Position, error) {
	end, err := r.log.EpochEnd(ctx, epoch)
	return logcopy.Position(end), err
}

func (r restoredLog) Reset(ctx context.Context, start logcopy.Position) error {
	return r.log.Reset(ctx, topic.Position(start))
}

func (r restoredLog) Append(ctx context.Context, batches []logcopy.Batch) error {
	packed := make([]*logpb.Batch, len(batches))
	for i, b := range batches {
		packed[i] = &logpb.Batch{
			Epoch: b.Epoch, Offset: b.Offset, Time: b.Time, Writer: b.Writer, Sequence: b.Sequence,
			Count: b.Count, Events: b.Events, Compressed: b.Compressed, Skip: b.Skip,
		}
	}
	l, before := r.log, r.log.frames.tail
	if err := l.AppendPacked(ctx, packed); err != nil {
		return err
	}
	if err := l.Sync(ctx); err != nil {
		return err
	}
	l.Accept(&logpb.Gap{From: before.place(), To: l.frames.tail.place()})
	_, err := l.Settle(ctx, l.frames.tail.end.Offset)
	return err
}

func (r restoredLog) RaiseFloor(ctx context.Context, offset uint64) error {
	return r.log.RaiseFloor(ctx, offset)
}

func (r restoredLog) Close() error { return r.log.Close() }
