package segments

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

var errSuperseded = errors.New("the log has been closed, or opened again")

// session is the access to one log's real files. A log has one session at a time: a new one ends its predecessor, and waits
// until a call of that one has returned. So no write of an abandoned log arrives after its successor has read the files.
type session struct {
	dir    *directory
	prefix string
	ended  atomic.Bool
	// turn is held during a call, and guards the other fields.
	turn     chan struct{}
	open     []*descriptor
	err      error // of the sync with which another session has closed one of our files
	released bool
}

// descriptor is an open file in the directory's cache.
type descriptor struct {
	*os.File
	name  string
	owner *session
	entry *list.Element
	dirty bool
}

func (l location) claim(ctx context.Context, prefix string) (files, error) {
	d, err := l.acquire()
	if err != nil {
		return nil, err
	}
	s := &session{dir: d, prefix: prefix, turn: make(chan struct{}, 1)}
	for err = d.prepare(false); err == nil; {
		d.mu.Lock()
		old := d.sessions[prefix]
		if err = ctx.Err(); err == nil && old == nil { // a caller that has been abandoned mustn't end its successor
			d.sessions[prefix] = s
			d.mu.Unlock()
			return s, nil
		}
		d.mu.Unlock()
		if err == nil {
			err = old.end(ctx)
		}
	}
	d.release()
	return nil, err
}

func (s *session) close() error { return s.end(context.Background()) }

func (s *session) end(ctx context.Context) error {
	s.ended.Store(true)
	if err := take(ctx, s.turn); err != nil {
		return err
	}
	defer func() { <-s.turn }()
	if s.released {
		return nil
	}
	s.released = true
	for len(s.open) > 0 {
		s.open[0].discard()
	}
	s.dir.mu.Lock()
	delete(s.dir.sessions, s.prefix)
	s.dir.mu.Unlock()
	s.dir.release()
	return nil
}

func take(ctx context.Context, slots chan struct{}) error {
	select {
	case slots <- struct{}{}:
		return nil
	default:
	}
	select {
	case slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// call runs system calls in the session's turn. Like those, it outlasts its context: a change that ended halfway
// would fail the log, which then couldn't leave the journal when its node stops.
func (s *session) call(_ context.Context, work func() error) error {
	s.dir.calls <- struct{}{}
	defer func() { <-s.dir.calls }()
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	if s.ended.Load() {
		return errSuperseded
	}
	if s.err != nil {
		return s.err
	}
	return work()
}

// with calls use with a file's descriptor.
func (s *session) with(ctx context.Context, name string, use func(*descriptor) error) error {
	return s.call(ctx, func() error {
		f, err := s.descriptor(name, os.O_RDWR)
		if err != nil {
			return err
		}
		return use(f)
	})
}

func (s *session) find(name string) *descriptor {
	for _, f := range slices.Backward(s.open) {
		if f.name == name {
			return f
		}
	}
	return nil
}

func (s *session) descriptor(name string, flag int) (*descriptor, error) {
	d := s.dir
	if f := s.find(name); f != nil {
		d.mu.Lock()
		d.open.MoveToFront(f.entry)
		d.mu.Unlock()
		return f, nil
	}
	file, err := filesystem.OpenFile(d.describe(name), flag, 0o600)
	if err != nil {
		return nil, err
	}
	for s.evict() {
	}
	f := &descriptor{File: file, name: name, owner: s}
	s.open = append(s.open, f)
	d.mu.Lock()
	f.entry = d.open.PushFront(f)
	d.mu.Unlock()
	return f, s.err
}

// evict closes the file that has been idle the longest, if the cache is full. It syncs the file first if that is
// due, because a later descriptor might not learn that writing has failed.
func (s *session) evict() bool {
	f := s.victim()
	if f == nil {
		return false
	}
	if f.dirty {
		f.owner.err = errors.Join(f.owner.err, filesystem.SyncData(f.File))
	}
	f.discard()
	if f.owner != s {
		<-f.owner.turn
	}
	return true
}

// victim returns a descriptor together with its owner's turn.
func (s *session) victim() *descriptor {
	d := s.dir
	d.mu.Lock()
	defer d.mu.Unlock()
	for e := d.open.Back(); e != nil && d.open.Len() >= d.maxOpen; e = e.Prev() {
		f := e.Value.(*descriptor)
		if f.owner == s {
			return f
		}
		select {
		case f.owner.turn <- struct{}{}:
			return f
		default:
		}
	}
	return nil
}

// discard closes the file. The caller has the owner's turn.
func (f *descriptor) discard() {
	s := f.owner
	s.open = slices.DeleteFunc(s.open, func(other *descriptor) bool { return other == f })
	s.dir.mu.Lock()
	s.dir.open.Remove(f.entry)
	s.dir.mu.Unlock()
	_ = f.Close() // only a sync says that something is stored
}

// checkLink closes a file that has been deleted. It would go on taking writes, and lose them when it is closed.
func (f *descriptor) checkLink() error {
	if !isUnlinked(f.File) {
		return nil
	}
	f.discard()
	return fmt.Errorf("%s was deleted while the node was using it: %w", f.Name(), fs.ErrNotExist)
}

func (s *session) checkLink(ctx context.Context, name string) error {
	return s.with(ctx, name, (*descriptor).checkLink)
}

func (s *session) closeIdle(ctx context.Context, keep string) {
	_ = s.call(ctx, func() error { // the next call reports it
		for _, f := range slices.Clone(s.open) {
			if !f.dirty && f.name != keep && !strings.HasSuffix(f.name, segmentSuffix) {
				f.discard()
			}
		}
		return nil
	})
}

func (s *session) reserve(ctx context.Context, name string, offset, length int64) error {
	return s.with(ctx, name, func(f *descriptor) error {
		f.dirty = true
		return filesystem.Reserve(f.File, offset, length)
	})
}

func (s *session) punch(ctx context.Context, name string, offset, length int64) {
	_ = s.with(ctx, name, func(f *descriptor) error { return punchHole(f.File, offset, length) }) // the room comes back with the segment
}

func (s *session) uncache(ctx context.Context, name string, offset, length int64) {
	_ = s.with(ctx, name, func(f *descriptor) error { return dropCache(f.File, offset, length) }) // the next read reports a missing file
}

func (s *session) replacer() replacer { return s }

// ReplaceFile implements replacer.
func (s *session) ReplaceFile(ctx context.Context, name, draft, aside string) error {
	return s.call(ctx, func() error {
		for _, open := range []string{name, draft} {
			if f := s.find(open); f != nil {
				f.discard()
			}
		}
		file := s.dir.describe(name)
		folder := filepath.Dir(file)
		if aside != "" {
			if err := filesystem.ChangeDir(folder, func() error { return os.Link(file, s.dir.describe(aside)) }); err != nil {
				return leftAlone{err}
			}
		}
		return filesystem.ChangeDir(folder, func() error { return filesystem.Rename(s.dir.describe(draft), file) })
	})
}

// Create implements files.
func (s *session) Create(ctx context.Context, name string) error {
	return s.call(ctx, func() error {
		folder := filepath.Dir(s.dir.describe(name))
		if err := s.dir.inFolder(folder, func() error {
			_, err := s.descriptor(name, os.O_RDWR|os.O_CREATE)
			return err
		}); err != nil {
			return err
		}
		return filesystem.SyncDir(folder)
	})
}

// Remove implements files.
func (s *session) Remove(ctx context.Context, name string) error {
	return s.call(ctx, func() error {
		if f := s.find(name); f != nil {
			f.discard()
		}
		file := s.dir.describe(name)
		if err := unlessMissing(filesystem.Remove(file)); err != nil {
			return err
		}
		if err := s.dir.syncRemoval(filepath.Dir(file)); err != nil {
			return err
		}
		if strings.HasSuffix(name, headSuffix) {
			s.dir.removeFolder(filepath.Dir(file))
		}
		return nil
	})
}

// Write implements files.
func (s *session) Write(ctx context.Context, name string, offset int64, data []byte) error {
	return s.with(ctx, name, func(f *descriptor) error {
		f.dirty = true
		_, err := filesystem.WriteAt(f.File, data, offset)
		return err
	})
}

func (s *session) note(ctx context.Context, name string, offset int64, data []byte) error {
	return s.with(ctx, name, func(f *descriptor) error {
		_, err := filesystem.WriteAt(f.File, data, offset)
		return cmp.Or(err, f.checkLink())
	})
}

// Truncate implements files.
func (s *session) Truncate(ctx context.Context, name string, size int64) error {
	return s.with(ctx, name, func(f *descriptor) error {
		f.dirty = true
		return filesystem.Truncate(f.Name(), size)
	})
}

// Sync implements files.
func (s *session) Sync(ctx context.Context, name string) error {
	return s.with(ctx, name, func(f *descriptor) error {
		f.dirty = false
		return cmp.Or(filesystem.SyncData(f.File), f.checkLink())
	})
}

func (s *session) readAt(ctx context.Context, name string, offset int64, buffer []byte) (n int, _ error) {
	err := s.with(ctx, name, func(f *descriptor) (err error) {
		if n, err = filesystem.ReadAt(f.File, buffer, offset); errors.Is(err, io.EOF) {
			return nil
		}
		return err
	})
	return n, err
}

func (s *session) size(ctx context.Context, name string) (size int64, _ error) {
	err := s.with(ctx, name, func(f *descriptor) (err error) {
		size, err = f.Seek(0, io.SeekEnd)
		return cmp.Or(err, f.checkLink())
	})
	return size, err
}

func (s *session) list(ctx context.Context) (names []string, _ error) {
	err := s.call(ctx, func() (err error) {
		names, err = s.dir.walk(nil, path.Dir(s.prefix), 0)
		return err
	})
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, s.prefix) }), err
}
