package room

import (
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
)

const mib = 1 << 20

func simulated(size int64) (d *Disk, used *atomic.Int64) {
	system, used := &actor.ActorSystem{Extensions: extensions.NewExtensions()}, new(atomic.Int64)
	Install(system, "")
	return ForLogs(system, "", func() (int64, int64, bool) { return size - used.Load(), size, true }), used
}

func TestManyWritersStopAtTheirMarks(t *testing.T) {
	for _, size := range []int64{256 << 10, 120 * mib} {
		d, used := simulated(size)
		reserve, margin, batch := size/8, size/16, int(size>>13)
		d.holdsData = true
		d.SetReserve(uint64(reserve))
		for i, grant := range []func(int) bool{d.Admit, d.Spare} {
			var writers sync.WaitGroup
			for range 200 {
				writers.Go(func() {
					for grant(batch) {
						used.Add(int64(batch))
						d.Done(batch)
					}
				})
			}
			writers.Wait()
			mark := reserve + margin/2 + margin*int64(1-i)
			if free := size - used.Load(); free < mark || free > mark+margin || !d.Full() {
				t.Errorf("%d of %d bytes are free, want just above %d; full: %t", free, size, mark, d.Full())
			}
		}
	}
}

func TestFullEndsWithRoomToSpare(t *testing.T) {
	d, used := simulated(160 * mib)
	for _, step := range []struct {
		free int64
		full bool
	}{{11, false}, {9, true}, {11, true}, {14, true}, {15, false}, {11, false}} {
		used.Store((160 - step.free) * mib)
		if d.Tick(); d.Full() != step.full || d.Admit(0) == step.full {
			t.Fatalf("with %d MiB free: %+v", step.free, d.State())
		}
	}
	for range 3 {
		if !d.Admit(mib) {
			t.Fatal("abandoned bytes still count")
		}
		d.Abandon(mib)
	}
}

func TestQuotaOutweighsMeasurementsForAWhile(t *testing.T) {
	d, _ := simulated(160 * mib)
	d.Failed()
	ticks := 0
	for ; d.Full() && ticks < 100; ticks++ {
		d.Tick()
	}
	d.Failed()
	if d.Freed(); ticks != failureTicks || d.Full() {
		t.Errorf("it was full for %d ticks; after a trim: %t", ticks, d.Full())
	}
}

func TestLogsShareTheDiskOfTheDataDirectory(t *testing.T) {
	system, dir := &actor.ActorSystem{Extensions: extensions.NewExtensions()}, t.TempDir()
	if d := ForLogs(system, dir, nil); !d.Admit(mib) || d.Full() {
		t.Error("there is no room without a node")
	}
	disks := Install(system, dir)
	if d := ForLogs(system, filepath.Join(dir, "not", "yet"), nil); d != disks.Data() || d.State().Size == 0 {
		t.Errorf("the logs are on %+v", d.State())
	}
}

func TestShortageOfGroupsDoesNotFlap(t *testing.T) {
	var s Shortage
	for _, step := range []struct {
		second time.Duration
		free   uint64
		short  bool
	}{{0, 63, false}, {1, 61, true}, {2, 75, true}, {50, 61, true}, {109, 63, true}, {110, 63, false}, {111, 61, true}, {112, 81, false}} {
		g := Groups{Free: step.free * mib, Checkpoints: 32 * mib, Largest: 20 * mib, Total: 20 * mib}
		if s.Judge(g, step.second*time.Second) != step.short || !g.NearReserve() {
			t.Fatalf("want %+v, and little garbage", step)
		}
	}
}

func TestFollowerStopsWhileASnapshotStillFits(t *testing.T) {
	g := Groups{Free: 70 * mib, Checkpoints: 32 * mib}
	for !g.Spent() {
		g.Free, g.Largest = g.Free-mib, g.Largest+mib
	}
	if !g.FitsSnapshot(g.Largest, g.Largest) || g.FitsSnapshot(40*mib, g.Largest) {
		t.Errorf("it stops at %+v", g)
	}
}

func TestWriteThatHasNotEndedCountsOnce(t *testing.T) {
	free := int64(1100)
	d := &Disk{holdsLogs: true, ask: func() (int64, int64, bool) { return free, 1600, true }}
	d.Tick()
	if !d.AdmitCopy(800) {
		t.Fatal("a copy that fits was refused")
	}
	expect := func(when string, room int64) {
		t.Helper()
		d.Tick()
		if s := d.State(); s.Room != room || s.Full != (room == 0) {
			t.Errorf("%s: %+v, want room for %d bytes", when, s, room)
		}
	}
	expect("before the write", 200)
	free -= 800
	expect("during its sync", 200)
	free -= 50
	expect("after another program has written", 150)
	d.Done(800)
	expect("after its end", 150)
	free = 0
	expect("after another program has filled the disk", 0)
}
