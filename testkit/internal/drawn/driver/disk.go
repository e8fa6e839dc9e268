package main

import (
	"context"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/drawn"
)

// diskTurn is how long one sync has a busy disk to itself, before the others get their turns.
const diskTurn = 10 * time.Millisecond

// disk is a storage.Disk on which only syncs take time, as with a page cache. Unlike the kit's disk it has a rate, and it
// costs less, because it needn't survive a power loss.
type disk struct {
	drawn.Disk
	now       func() time.Duration
	files     map[string]*file
	busyUntil time.Duration
}

type file struct {
	content  []byte
	unsynced int
}

func (f *file) grow(size int) {
	f.content = append(f.content, make([]byte, max(size-len(f.content), 0))...)
}

// occupy queues some work, and returns how long it is until that is done.
func (d *disk) occupy(work time.Duration) time.Duration {
	d.busyUntil = max(d.busyUntil, d.now()) + work
	return d.busyUntil - d.now()
}

func (d *disk) List(context.Context) ([]string, error) { return slices.Sorted(maps.Keys(d.files)), nil }

func (d *disk) Create(_ context.Context, name string) error {
	if d.files[name] == nil {
		d.files[name] = &file{}
	}
	return nil
}

func (d *disk) Remove(_ context.Context, name string) error {
	delete(d.files, name)
	return nil
}

func (d *disk) Read(_ context.Context, name string, offset int64, length int) ([]byte, error) {
	f := d.files[name]
	if f == nil {
		return nil, fs.ErrNotExist
	}
	rest := f.content[min(int(offset), len(f.content)):]
	return slices.Clone(rest[:min(length, len(rest))]), nil
}

func (d *disk) Write(_ context.Context, name string, offset int64, data []byte) error {
	f := d.files[name]
	if f == nil {
		return fs.ErrNotExist
	}
	f.grow(int(offset))
	overwritten := copy(f.content[offset:], data)
	f.content = append(f.content, data[overwritten:]...)
	f.unsynced += len(data)
	return nil
}

func (d *disk) Truncate(_ context.Context, name string, size int64) error {
	f := d.files[name]
	if f == nil {
		return fs.ErrNotExist
	}
	f.grow(int(size))
	f.content = f.content[:size]
	return nil
}

func (d *disk) Sync(ctx context.Context, name string) error {
	f := d.files[name]
	if f == nil {
		return fs.ErrNotExist
	}
	var work time.Duration
	if d.Rate > 0 {
		work = time.Duration(f.unsynced) * time.Second / time.Duration(d.Rate)
	}
	f.unsynced = 0
	ctx = context.WithoutCancel(ctx) // a system call goes on
	for ; work > diskTurn && !d.IsInOrder; work -= diskTurn {
		if err := testkit.Sleep(ctx, d.occupy(diskTurn)); err != nil {
			return err
		}
	}
	return testkit.Sleep(ctx, d.occupy(work)+d.SyncTime)
}
