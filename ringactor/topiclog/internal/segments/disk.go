package segments

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sort"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// OnDisk returns a storage for simulations. It has small segments, and no goroutine, timer or randomness.
func OnDisk(disk func(topic.Host) storage.Disk) storage.Storage {
	o := options{
		segmentBytes: 4 << 10, checkpointBytes: 2 << 10, snapshotBytes: 128 << 10, slackBytes: 512, lingerBytes: 8 << 10, places: 256,
		salt: func(id topic.ID) uint64 { return uint64(id) * 0x9e3779b97f4a7c15 },
		// Every log joins at once, and the ring often wraps, grows and shrinks.
		journal: journalOptions{
			size: 8 << 10, minSize: 512, maxSize: 32 << 10, keptBytes: 32 << 10, block: 64, smallWrite: 1 << 10,
			minConcurrent: 1, writesPerLap: 4, reviewEvery: 16, backoff: 4,
		},
	}
	return newStore(o, func(host topic.Host) (volume, error) { return onDisk{Disk: disk(host)}, nil })
}

// onDisk makes a volume of a disk, and with a prefix the files of one log.
type onDisk struct {
	storage.Disk
	prefix string
}

func (d onDisk) claim(_ context.Context, prefix string) (files, error) {
	return onDisk{d.Disk, prefix}, nil
}

func (onDisk) describe(name string) string { return name }

func (d onDisk) list(ctx context.Context) ([]string, error) {
	names, err := d.List(ctx)
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !strings.HasPrefix(name, d.prefix) }), err
}

func (d onDisk) note(ctx context.Context, name string, offset int64, data []byte) error {
	return d.Write(ctx, name, offset, data)
}

func (d onDisk) reserve(ctx context.Context, name string, offset, length int64) error {
	return d.Write(ctx, name, offset, make([]byte, length))
}

func (d onDisk) readAt(ctx context.Context, name string, offset int64, buffer []byte) (int, error) {
	data, err := d.Read(ctx, name, offset, len(buffer))
	return copy(buffer, data), err
}

// size has to read the file, which is small.
func (d onDisk) size(ctx context.Context, name string) (size int64, _ error) {
	const step = 256 << 10
	for {
		data, err := d.Read(ctx, name, size, step)
		if errors.Is(err, syscall.EIO) {
			return d.probeSize(ctx, name, err)
		}
		size += int64(len(data))
		if err != nil || len(data) < step {
			return size, err
		}
	}
}

// probeSize bisects a file that has a bad block. A byte that gives EIO exists.
func (d onDisk) probeSize(ctx context.Context, name string, cause error) (_ int64, failure error) {
	const limit = 1<<30 - 1
	size := sort.Search(limit, func(at int) bool {
		data, err := d.Read(ctx, name, int64(at), 1)
		if errors.Is(err, syscall.EIO) {
			return false
		}
		failure = cmp.Or(failure, err)
		return len(data) == 0
	})
	if size == limit {
		return 0, cause
	}
	return int64(size), failure
}

func (d onDisk) uncache(_ context.Context, name string, _, _ int64) {
	if cached, ok := d.Disk.(interface{ UncacheFile(name string) }); ok {
		cached.UncacheFile(name)
	}
}

func (d onDisk) replacer() replacer {
	r, _ := d.Disk.(replacer)
	return r
}

func (onDisk) checkLink(context.Context, string) error { return nil } // the write would have failed

func (onDisk) closeIdle(context.Context, string) {}

func (onDisk) hold(*actor.ActorSystem) func() { return func() {} }

func (onDisk) close() error { return nil }

func (onDisk) punch(context.Context, string, int64, int64) {}

func (d onDisk) room(system *actor.ActorSystem) *room.Disk {
	measure := func() (free, size int64, known bool) { return 0, 0, false }
	if limited, ok := d.Disk.(interface{ Room() (int64, int64, bool) }); ok {
		measure = limited.Room
	}
	return room.ForLogs(system, "", measure)
}

// journalDisk is a simulated disk that has a journal. A storage.Disk alone can't have one, because it tells neither when
// its process has ended, nor which other storages use it.
type journalDisk interface {
	// JournalSlot returns memory that lasts as long as the disk's present process, or nil if there is to be no journal.
	JournalSlot() *atomic.Value
	// AwaitJournal lets other tasks run until a condition holds. It fails if the caller's process ends.
	AwaitJournal(ctx context.Context, holds func() bool) error
}

func (d onDisk) journal(o journalOptions) (j *journal, release func(), _ error) {
	if disk, ok := d.Disk.(journalDisk); ok {
		if slot := disk.JournalSlot(); slot != nil {
			slot.CompareAndSwap(nil, newJournal(o, tasks{disk}, d))
			j = slot.Load().(*journal)
		}
	}
	return j, func() {}, nil
}

// tasks is the taskRunner of a simulated journal.
type tasks struct{ disk journalDisk }

func (t tasks) newLatch() latch { return &polledLatch{disk: t.disk} }

func (tasks) yield() {}

func (tasks) each(n int, f func(int)) {
	for i := range n {
		f(i)
	}
}

// polledLatch is the latch of a simulation, whose tasks wait through their disk.
type polledLatch struct {
	disk   journalDisk
	isOpen atomic.Bool
}

func (p *polledLatch) open() { p.isOpen.Store(true) }

func (p *polledLatch) wait(ctx context.Context) error {
	return p.disk.AwaitJournal(context.WithoutCancel(ctx), p.isOpen.Load)
}
