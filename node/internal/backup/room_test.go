package backup

import (
	"errors"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
)

func TestUploadsStopBeforeAppendsDo(t *testing.T) {
	const size, margin = 160 << 20, 10 << 20
	disk := room.State{Size: size, Free: 100 << 20, Room: 85 << 20} // appends stop at 15 MiB
	for free, want := range map[int64][2]bool{60 << 20: {true, true}, 50 << 20: {true, false}, 20 << 20: {false, false}} {
		got := [2]bool{leavesRoom(disk, free, marginsBesideState), leavesRoom(disk, free, marginsBesideLogs)}
		if got != want || room.Margin(size) != margin {
			t.Errorf("with %d MiB free, the state and the logs may be written: %v, want %v", free>>20, got, want)
		}
	}
}

func TestOnlyADestinationBesideLogsLeavesThemRoom(t *testing.T) {
	const moreThanAnyDisk = 1 << 30 // in margins
	system, dir := actor.NewActorSystem(), t.TempDir()
	defer system.Shutdown()
	if _, isKnown := filesystem.VolumeOf(dir); !isKnown {
		t.Skip("this system doesn't tell the free room")
	}
	destination := sharedDisk{bucket.Directory(dir), bucket.Directory(dir), system, moreThanAnyDisk}
	room.Install(system, dir)
	if err := destination.Put(t.Context(), "first", []byte("tea")); err != nil {
		t.Errorf("without logs: %v", err)
	}
	room.ForLogs(system, dir, nil)
	if err := destination.Put(t.Context(), "second", []byte("tea")); !errors.Is(err, ownDiskError{}) || !filesystem.IsNoSpace(err) {
		t.Errorf("beside logs: %v", err)
	}
}
