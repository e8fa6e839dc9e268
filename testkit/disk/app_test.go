package disk_test

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/disk"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// appDisk returns a disk with the synced file "f", and a function that gives a task one second.
func appDisk(t *testing.T, seed uint64) (*disk.App, *world.Host, func(func(context.Context) error) error) {
	w := world.New(world.Config{Seed: seed})
	t.Cleanup(w.Close)
	h := w.NewHost("n1:1")
	h.Boot()
	d := disk.NewApp(h)
	run := func(task func(context.Context) error) error {
		err := context.DeadlineExceeded
		h.Go("task", func(ctx context.Context) { err = task(ctx) })
		w.RunFor(time.Second)
		return err
	}
	if err := run(func(ctx context.Context) error {
		return errors.Join(d.Create(ctx, "f"), d.Write(ctx, "f", 0, []byte("abc")), d.Sync(ctx, "f"))
	}); err != nil {
		t.Fatal(err)
	}
	return d, h, run
}

func TestAppDiskLosesWhatWasNotSynced(t *testing.T) {
	for kind, want := range map[disk.CrashKind][]string{disk.KeepPageCache: {"axy"}, disk.LoseUnsynced: {"abc"}, disk.TornTail: {"a", "ax", "axy"}} {
		found := map[string]bool{}
		for seed := range uint64(25) {
			d, h, run := appDisk(t, seed)
			err := run(func(ctx context.Context) error {
				err := errors.Join(d.Truncate(ctx, "f", 1), d.Write(ctx, "f", 1, []byte("xy")))
				d.SetModel(disk.AppModel{Stalled: true})
				return errors.Join(err, d.Sync(ctx, "f"), d.Remove(ctx, "f"))
			})
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("a stalled sync has returned %v", err)
			}
			h.Kill()
			d.Crash(kind)
			d.SetModel(disk.AppModel{})
			h.Boot()
			h.World().RunFor(time.Second)
			if err := run(func(ctx context.Context) error {
				data, err := d.Read(ctx, "f", 0, 10)
				found[string(data)] = true
				return err
			}); err != nil {
				t.Fatal(err)
			}
		}
		if got := slices.Sorted(maps.Keys(found)); !slices.Equal(got, want) {
			t.Errorf("%v leaves %q, want %q", kind, got, want)
		}
	}
}

func TestAppDiskErrors(t *testing.T) {
	d, _, run := appDisk(t, 1)
	write := func(offset int64) error {
		return run(func(ctx context.Context) error { return d.Write(ctx, "f", offset, []byte("x")) })
	}
	if !errors.Is(write(-1), fs.ErrInvalid) || !errors.Is(write(1<<30), fs.ErrInvalid) {
		t.Error("an offset out of range is not refused")
	}
	d.SetModel(disk.AppModel{Err: 1})
	if write(0) == nil {
		t.Error("a failing disk works")
	}
	d.SetModel(disk.AppModel{})
	d.Format()
	if err := write(0); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("after Format a write returns %v", err)
	}
}

func TestAppDiskHasACapacityAndBadBlocks(t *testing.T) {
	d, _, run := appDisk(t, 1)
	d.SetModel(disk.AppModel{Capacity: 5})
	d.SetUnreadable("f", 1, 2)
	write := func(offset int64, text string) error {
		return run(func(ctx context.Context) error {
			return errors.Join(d.Write(ctx, "f", offset, []byte(text)), d.Sync(ctx, "f"))
		})
	}
	read := func(length int) error {
		return run(func(ctx context.Context) error { _, err := d.Read(ctx, "f", 0, length); return err })
	}
	for i, step := range [][2]error{
		{write(3, "def"), syscall.ENOSPC}, {read(1), nil}, {read(2), syscall.EIO},
		{write(1, "B"), nil}, {read(2), nil}, {read(9), syscall.EIO}, {write(2, "C"), nil}, {read(9), nil},
	} {
		if !errors.Is(step[0], step[1]) {
			t.Errorf("step %d: got %v, want %v", i, step[0], step[1])
		}
	}
	if free, _, _ := d.Room(); free != 0 || string(d.Content("f")) != "aBCde" {
		t.Errorf("%d bytes are free beside %q", free, d.Content("f"))
	}
}
