package segments

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// volume is where one node keeps its logs.
type volume interface {
	// list returns the names of all files.
	list(ctx context.Context) ([]string, error)
	// claim gives access to the files whose names begin with a prefix.
	claim(ctx context.Context, prefix string) (files, error)
	// describe returns how an operator finds a file.
	describe(name string) string
	// room returns the node's judgement of the disk.
	room(system *actor.ActorSystem) *room.Disk
	// hold makes a node that stops wait for the call of release.
	hold(system *actor.ActorSystem) (release func())
	// journal returns nil if the volume has none. The journal is valid until release is called, or as long as any files are claimed.
	journal(o journalOptions) (_ *journal, release func(), _ error)
}

// files is the access to the files of one log. The methods that storage.Disk also has work as they do there.
type files interface {
	Create(ctx context.Context, name string) error
	Remove(ctx context.Context, name string) error
	Write(ctx context.Context, name string, offset int64, data []byte) error
	Truncate(ctx context.Context, name string, size int64) error
	Sync(ctx context.Context, name string) error
	// note is a Write that may be lost without harm.
	note(ctx context.Context, name string, offset int64, data []byte) error
	// readAt fills less than buffer only at the end of the file.
	readAt(ctx context.Context, name string, offset int64, buffer []byte) (int, error)
	// size, Sync and note fail with fs.ErrNotExist if the file has been deleted, even if it is still open.
	size(ctx context.Context, name string) (int64, error)
	// checkLink fails like those, for a file that has just been written.
	checkLink(ctx context.Context, name string) error
	// closeIdle gives back the descriptors that are rarely needed: all but those of numbered segments, and of one more file.
	closeIdle(ctx context.Context, keep string)
	// reserve makes a file end after some zeros, and takes their room on the disk if the system can. It needs a Sync.
	reserve(ctx context.Context, name string, offset, length int64) error
	// punch frees a part of a file that is never read again, if the file system can.
	punch(ctx context.Context, name string, offset, length int64)
	// uncache makes the next read of a part of a file go to the disk, if the system can. The length 0 reaches to the end.
	uncache(ctx context.Context, name string, offset, length int64)
	// replacer returns nil if files can't be renamed.
	replacer() replacer
	// list returns the names of the log's files. It may have to look at those of all logs.
	list(ctx context.Context) ([]string, error)
	close() error
}

// options has the sizes and the seams in which real files and simulated disks differ.
type options struct {
	// segmentBytes is the size from which a segment takes no further batch.
	segmentBytes int64
	// checkpointBytes is how much Open may have to read after a power failure, apart from the last write.
	checkpointBytes int64
	// snapshotBytes is how much of a log may have to be read to bring a small table of writers up to date.
	snapshotBytes int64
	// slackBytes of removed batches may stay on the disk however small the log is.
	slackBytes int64
	// lingerBytes of trimmed batches may wait for their removal, if the disk has plenty of room.
	lingerBytes int64
	// outlineBytes is the size from which reading only the header of a frame is cheaper than reading on.
	outlineBytes int
	// places is the size of the cache of that name.
	places int
	// salt returns the salt of a new log.
	salt func(topic.ID) uint64
	// later runs a function after a delay, on another goroutine. If it is nil, a log is sealed at once after each sync.
	later   func(time.Duration, func())
	journal journalOptions
}

// store is the storage.Storage that keeps logs in segment files, in a real directory or on a simulated disk.
type store struct {
	options
	volume func(topic.Host) (volume, error)
	cache  placeCache

	mu sync.Mutex
	// seen has the logs that were listed or opened. If the head of such a log is missing, its segments may still
	// exist. A wrong entry only costs a listing.
	seen map[hostedKey]bool
}

type hostedKey struct {
	topic.Host
	topic.Key
}

func newStore(o options, v func(topic.Host) (volume, error)) *store {
	return &store{options: o, volume: v, cache: placeCache{size: o.places}, seen: map[hostedKey]bool{}}
}

// List implements [storage.Storage].
func (s *store) List(ctx context.Context, host topic.Host) ([]topic.Key, error) {
	v, err := s.volume(host)
	if err != nil {
		return nil, err
	}
	names, err := v.list(ctx)
	if err != nil {
		return nil, err
	}
	v.room(room.SystemIn(ctx)) // the node reports the disk from now on
	var keys []topic.Key
	for _, name := range names {
		if _, isMark := unfinishedLog(name); isMark {
			return nil, interruptedRestore(v.describe(name))
		}
		key, suffix, ok := parseName(name)
		if !ok {
			continue
		}
		if suffix == brokerSuffix {
			return nil, brokersFile(v.describe(name))
		}
		s.see(host, key)
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b topic.Key) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.TopicID, b.TopicID), cmp.Compare(a.Partition, b.Partition))
	})
	return slices.Compact(keys), nil
}

func brokersFile(name string) error {
	return fmt.Errorf("%s is a log of the example broker (format events1), which topiclog.Files can't read: "+
		"go on running that broker, or give Files another directory and copy the events with consume and produce", name)
}

// see notes that a log exists, and reports whether that was known.
func (s *store) see(host topic.Host, key topic.Key) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	seen := s.seen[hostedKey{host, key}]
	s.seen[hostedKey{host, key}] = true
	return seen
}

// claim returns a log that has yet to be loaded. mayGiveUp says after which errors it can do without its replay.
func (s *store) claim(ctx context.Context, host topic.Host, key topic.Key, mayGiveUp func(error) bool) (*log, error) {
	prefix, err := prefixOf(key)
	if err != nil {
		return nil, err
	}
	v, err := s.volume(host)
	if err != nil {
		return nil, err
	}
	j, release, err := v.journal(s.journal)
	if err != nil {
		return nil, err
	}
	defer release()
	if err := j.recoverFor(ctx, s, prefix, mayGiveUp); err != nil {
		return nil, err
	}
	l, err := s.claimOn(ctx, v, prefix)
	if err != nil {
		return nil, err
	}
	l.sharing.journal = j
	return l, nil
}

func (s *store) claimOn(ctx context.Context, v volume, prefix string) (*log, error) {
	f, err := v.claim(ctx, prefix)
	if err != nil {
		return nil, err
	}
	return newLog(&s.options, &s.cache, v, f, prefix), nil
}

// Open implements [storage.Storage].
func (s *store) Open(ctx context.Context, host topic.Host, key topic.Key, newID topic.ID) (storage.Log, error) {
	if newID == 0 {
		return nil, errors.New("the id of a log can't be 0")
	}
	l, err := s.claim(ctx, host, key, func(err error) bool { return hasOtherCopy(ctx) && errors.Is(err, syscall.EIO) })
	if err != nil {
		return nil, err
	}
	if err := l.open(ctx, key, newID, s.see(host, key)); err != nil {
		if hasOtherCopy(ctx) && errors.Is(err, syscall.EIO) {
			err = errors.Join(err, l.files.renewAll(ctx))
		}
		return nil, errors.Join(err, l.files.setAside, l.files.close())
	}
	l.files.closeIdle(ctx, l.segments.active().name)
	l.sharing.journal.unlist(l.files.prefix)
	l.sharing.journal.onOpen(&l.sharing)
	return l, nil
}

// Drop implements [storage.Storage].
func (s *store) Drop(ctx context.Context, host topic.Host, key topic.Key) error {
	l, err := s.claim(ctx, host, key, func(error) bool { return true })
	if err != nil {
		return err
	}
	if err := errors.Join(l.head.drop(ctx, s.see(host, key)), l.files.close()); err != nil {
		return err
	}
	l.sharing.journal.unlist(l.files.prefix)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.seen, hostedKey{host, key})
	return nil
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
