package users

import (
	"errors"
	"slices"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
)

const megabyte = 1_000_000

// fillingDisk has 1,000 MB, so its reserve is 100 MB.
type fillingDisk struct {
	keeper reserveKeeper
	disk   *room.Disk
	used   int64
}

func newFillingDisk() *fillingDisk {
	d := &fillingDisk{keeper: newReserveKeeper()}
	system := &actor.ActorSystem{Extensions: extensions.NewExtensions()}
	room.Install(system, "")
	d.disk = room.ForLogs(system, "", func() (int64, int64, bool) { return 1000*megabyte - d.used, 1000 * megabyte, true })
	return d
}

// fill lets users write a megabyte in turn until all are held back, and returns the megabytes that are left.
func (d *fillingDisk) fill(users ...string) int64 {
	for goesOn := true; goesOn && !d.disk.Full(); {
		goesOn = false
		for _, user := range users {
			if !slices.Contains(d.keeper.review([]*room.Disk{d.disk}, 3), user) {
				goesOn = true
				d.keeper.uncounted[user] += megabyte
				d.used += megabyte
				d.disk.Tick()
			}
		}
	}
	return d.disk.State().Room / megabyte
}

func wantLeft(t *testing.T, what string, got, least, most int64) {
	t.Helper()
	if got < least || got > most {
		t.Errorf("%s: %d MB are left, want %d to %d", what, got, least, most)
	}
}

func TestEachUserLeavesRoomForTheNext(t *testing.T) {
	d := newFillingDisk()
	wantLeft(t, "one heavy user", d.fill("heavy"), 98, 100)
	wantLeft(t, "a quiet user beside it", d.fill("heavy", "quiet"), 40, 46)
	wantLeft(t, "both try again", d.fill("heavy", "quiet"), 40, 46)
	wantLeft(t, "a third user", d.fill("third"), 18, 24)
	d.keeper = newReserveKeeper()
	wantLeft(t, "the heavy user after a restart", d.fill("heavy"), 8, 12)
	d.used = 0
	d.disk.Tick()
	wantLeft(t, "two equal users after a trim", d.fill("heavy", "quiet"), 47, 51)
}

func TestAListEndsUnlessItIsRepeated(t *testing.T) {
	k := newReserveKeeper()
	k.setList(2, []string{"heavy"}, 0)
	k.setList(3, []string{"heavy"}, heldInterval)
	if held := k.current(heldLifetime + 1); len(held) != 1 || held[3] == nil {
		t.Errorf("got %v, want only the list of node 3", held)
	}
}

func TestOneShortDiskStopsNobodyWhileTheMinimumRemains(t *testing.T) {
	tokens := access.WithoutFile(zap.NewNop())
	tokens.SetHeldBack(access.HeldBack{1: {"heavy"}, 2: {"heavy"}})
	for _, c := range []struct {
		user   string
		inSync []uint64
		want   error
	}{
		{"heavy", []uint64{1, 3, 4}, nil},
		{"heavy", []uint64{3}, nil}, // the log refuses that itself
		{"quiet", []uint64{1, 2, 3}, nil},
		{"heavy", []uint64{1, 2, 3}, partition.ErrOverBudget},
		{"heavy", []uint64{1, 3}, partition.ErrOverBudget},
	} {
		if err := tokens.CheckDisks(c.user, c.inSync, 2); !errors.Is(err, c.want) {
			t.Errorf("%s on the nodes %v: got %v, want %v", c.user, c.inSync, err, c.want)
		}
	}
}
