package snapshots

import (
	"errors"
	"io"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// Messages of the actor [actors.NameSnapshots]. All are sent as pointers, by actors of the same node.

// Save writes a snapshot file. Size and Checksum of Ref are computed from the data. The answer is *Saved.
type Save struct {
	Ref  logbase.SnapshotRef
	Data io.WriterTo
	// Checkpoint, if set, is written in place of Data, and Saved has its reference.
	Checkpoint *checkpoint.Commit
}

// Saved answers Save. Without Err the file is complete and synced; the log doesn't refer to it yet.
type Saved struct {
	Ref logbase.SnapshotRef
	Err error
}

// Send transfers a snapshot file to the snapshot actor of another node. The answer *Sent comes when the receiver has verified and synced
// the file, when it refused it, or when the transfer made no progress for Config.StallTimeout.
type Send struct {
	Ref   logbase.SnapshotRef
	To    *actor.PID // the actor "snapshots" at the receiver's address
	Token uint64     // returned in Sent
	// Percent, if not nil, is kept at the share of the data that the receiver has, from 0 to 100.
	Percent *atomic.Uint32
}

// Sent answers Send.
type Sent struct {
	Ref   logbase.SnapshotRef // for a checkpoint, that of the snapshot which was made of it
	Token uint64
	Err   error
}

// Prune removes old files of a group whose log now begins after Ref: it keeps that snapshot, the two intact ones before it, and at most one
// damaged file (see the retention rule in DESIGN.md). Files that are being sent stay. There is no answer.
type Prune struct{ Ref logbase.SnapshotRef }

// Remove removes all snapshot files of a group whose log was removed. The answer is *Removed.
type Remove struct{ Group string }

// Removed answers Remove.
type Removed struct {
	Group string
	Err   error
}

// Errors of this package.
var (
	// ErrNotFound: there is no complete file of that snapshot.
	ErrNotFound = errors.New("snapshot not found")
	// ErrChecksum: the data does not have the size or the checksum that the reference says.
	ErrChecksum = errors.New("snapshot data has another size or checksum than its reference")
	// errStalled: a transfer made no progress for Config.StallTimeout.
	errStalled = errors.New("snapshot transfer stalled")
	// ErrBusy: Config.MaxWaiting requests are waiting; send the request again later.
	ErrBusy = errors.New("too many snapshot requests are waiting")
	// ErrInterrupted: the snapshot actor stopped or was restarted before the request was done. For Send, the receiver may have the file.
	ErrInterrupted = errors.New("snapshot request interrupted")
)
