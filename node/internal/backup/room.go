package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"syscall"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
)

// Logs can fill any destination, and must not cost the points of the state, which is the metadata and the kinds.
//
//  1. An attempt writes the state first. If the destination is full, it deletes objects of the reserve until the write fits.
//  2. It refills the reserve, and only then uploads logs. The first write that finds no room ends both, and the logs are short.
//  3. A point with short logs names the last complete one, which doesn't expire.
//  4. If half of the reserve is used up, the point skips its predecessors since the destination became full, and the sweep
//     deletes them. So the state needs bounded room, and no point from before the shortage goes early.
//
// Say that point 10 is complete, and 11 is the first that lacks room. When 30 finds the reserve half empty, it follows 11,
// and 12 to 29 are deleted. Point 11 expires as usual, and 10 stays until a point is complete again.

const (
	// The reserve is reserveFactor times the stored state and a manifest, plus reserveSlack. Half of it has to take a point
	// that renews all chains.
	reserveFactor, reserveSlack = 4, 256 << 10
	// On a node's own disk, uploads leave so many of its margins to the appends.
	marginsBesideState, marginsBesideLogs = 1, 4
)

var errNoRoom = errors.New("the destination is full")

// ownDiskError is the error of a write that would take the room which the node needs itself.
type ownDiskError struct{}

func (ownDiskError) Error() string {
	return "the destination is on the node's own disk, whose remaining room is kept for appends"
}

func (ownDiskError) Unwrap() error { return syscall.ENOSPC }

// sharedDisk is a directory that may lie on a disk of the node's logs.
type sharedDisk struct {
	bucket.Bucket
	dir     bucket.Directory
	system  *actor.ActorSystem
	margins int64
}

func (d sharedDisk) Put(ctx context.Context, name string, data []byte) error {
	destination, isKnown := filesystem.VolumeOf(string(d.dir))
	for _, disk := range room.Of(d.system) {
		state := disk.State()
		own, _ := filesystem.VolumeOf(state.Dir)
		if isKnown && state.HoldsLogs && own.ID == destination.ID && !leavesRoom(state, destination.Free-int64(len(data)), d.margins) {
			return ownDiskError{}
		}
	}
	return d.Bucket.Put(ctx, name, data)
}

// Pin implements [bucket.Volume].
func (d sharedDisk) Pin(use func(bucket.Bucket) error) error {
	return d.dir.Pin(func(pinned bucket.Bucket) error { return use(sharedDisk{pinned, d.dir, d.system, d.margins}) })
}

// leavesRoom reports whether appends would still have some margins of room on a disk with so many free bytes.
func leavesRoom(disk room.State, free, margins int64) bool {
	appendsStopAt := disk.Free - disk.Room // the state is as old as the last measurement, but this difference holds
	return !disk.Full && free >= appendsStopAt+margins*room.Margin(disk.Size)
}

// destination returns the bucket, whose writes leave so many margins if it shares a disk with logs.
func (a *attempt) destination(margins int64) bucket.Bucket {
	if dir, ok := a.Bucket.(bucket.Directory); ok {
		return sharedDisk{dir, dir, a.system, margins}
	}
	return a.Bucket
}

// marksShortLogs reports whether all nodes understand the names of points with short logs. Until then, an upload of logs
// waits for room, because a short point would push out the complete ones.
func (a *attempt) marksShortLogs() bool { return a.c.level >= featurelevel.ShortLogs }

// putState writes an object of the state, or a manifest.
func (a *attempt) putState(ctx context.Context, name string, data []byte) error {
	for {
		err := a.destination(marginsBesideState).Put(ctx, name, data)
		if !filesystem.IsNoSpace(err) {
			return err
		}
		if hasShrunk, failure := a.reserve.Shrink(ctx); !hasShrunk {
			return errors.Join(err, failure)
		}
	}
}

// untilFull is insist for a write that may be left out. If there is no room for it, the error wraps errNoRoom or is an ownDiskError.
func (a *attempt) untilFull(ctx context.Context, write func() error) (full error) {
	err := a.insist(ctx, func() error {
		err := write()
		if !filesystem.IsNoSpace(err) || !a.marksShortLogs() {
			return err
		}
		full = errNoRoom
		if errors.Is(err, ownDiskError{}) {
			full = err
		}
		return nil
	})
	if err != nil {
		return errors.Join(errSuperseded, err)
	}
	return full
}

func isNoRoom(err error) bool {
	return !errors.Is(err, errSuperseded) && (errors.Is(err, errNoRoom) || errors.Is(err, ownDiskError{}))
}

// logBucket is a bucket whose writes fail only when it is full, or when the attempt ends.
type logBucket struct {
	bucket.Bucket
	attempt *attempt
}

func (b logBucket) Put(ctx context.Context, name string, data []byte) error {
	err := b.attempt.untilFull(ctx, func() error { return b.Bucket.Put(ctx, name, data) })
	if err == nil {
		b.attempt.scheduler.meters.uploaded.Add(uint64(len(data)))
	}
	return err
}

// keepRoom gives the reserve its size, while hasTime allows. It is never larger than the logs, which it guards against.
func (a *attempt) keepRoom(ctx context.Context, cut *view, logBytes int64, hasTime func() bool) error {
	if !a.marksShortLogs() {
		return nil
	}
	state := a.manifestBytes
	for _, m := range cut.marks {
		state += a.chains[m.name].StoredBytes()
	}
	wanted := min(reserveFactor*state+reserveSlack, logBytes)
	if wanted < points.MinReserve {
		wanted = 0
	}
	r := &a.reserve
	err := a.insist(ctx, func() error { return r.List(ctx) })
	for err == nil && r.Bytes() < wanted && hasTime() {
		err = a.untilFull(ctx, func() error { return r.Grow(ctx, wanted) })
	}
	for hasShrunk := true; err == nil && hasShrunk && r.Bytes() > 3*wanted; {
		hasShrunk, _ = r.Shrink(ctx) // a sweep reports a bucket that refuses deletes
	}
	a.isReserveLow = isNoRoom(err) && r.Bytes() < wanted/2
	return err
}

func hasShortLogs(logs []*points.Log) bool {
	return slices.ContainsFunc(logs, func(l *points.Log) bool { return l.Short != "" && !l.IsDeleted })
}

// markShort adds to the name of a point which others it keeps and skips because its logs are short.
func (a *attempt) markShort(name *points.Name) {
	if !a.marksShortLogs() || !hasShortLogs(a.logs) {
		return
	}
	name.IsShort = true
	if a.complete != a.note.Logs.Released {
		name.Complete = a.complete
	}
	if since := a.note.Logs.FullSince; a.isReserveLow && name.Complete < since && since < name.Previous {
		name.Previous = since
		name.Skips = true
	}
}

// onPoint notes what a new point means for the room at the destination.
func (n *logsNote) onPoint(name points.Name, isFull bool) {
	n.Outlived = cmp.Or(name.Outlived(), n.Outlived) // only a sweep deletes that point
	if !name.IsShort || !isFull {
		n.FullSince = 0
	} else if n.FullSince == 0 {
		n.FullSince = name.Ticket
	}
}
