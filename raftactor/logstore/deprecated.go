package logstore

import (
	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/snapshots"
)

// Durable is a name of an earlier release.
//
// Deprecated: Use [Completion].
type Durable = Completion

// WriterConfig is a name of an earlier release.
//
// Deprecated: Use [Config].
type WriterConfig = Config

// These are names of an earlier release.
//
// Deprecated: Only nodes read and write the wire format.
type (
	Reason   = logbase.Reason
	Ref      = logbase.Ref
	Offer    = logbase.Offer
	Accept   = logbase.Accept
	Chunk    = logbase.Chunk
	Ack      = logbase.Ack
	Complete = logbase.Complete
	Refuse   = logbase.Refuse
)

// Deprecated: Only nodes read and write the wire format.
const (
	Reason_REASON_UNSPECIFIED = logbase.Reason_REASON_UNSPECIFIED
	Reason_REASON_BUSY        = logbase.Reason_REASON_BUSY
	Reason_REASON_TOO_LARGE   = logbase.Reason_REASON_TOO_LARGE
	Reason_REASON_INVALID     = logbase.Reason_REASON_INVALID
	Reason_REASON_CHECKSUM    = logbase.Reason_REASON_CHECKSUM
	Reason_REASON_IO          = logbase.Reason_REASON_IO
	Reason_REASON_UNKNOWN     = logbase.Reason_REASON_UNKNOWN
)

// These are names of an earlier release.
//
// Deprecated: Only nodes read and write the wire format.
var (
	Reason_name                             = logbase.Reason_name
	Reason_value                            = logbase.Reason_value
	File_raftactor_logstore_snapshots_proto = logbase.File_internal_disk_logbase_snapshot_proto
)

// These types have moved to package raftactor/snapshots.
type (
	// Deprecated: Use snapshots.Files.
	SnapshotFiles = snapshots.Files
	// Deprecated: Use snapshots.Reader.
	SnapshotReader = snapshots.Reader
	// Deprecated: Use snapshots.Writer.
	SnapshotWriter = snapshots.Writer
	// Deprecated: Use snapshots.Damaged.
	DamagedSnapshot = snapshots.Damaged
	// Deprecated: Use snapshots.Config.
	SnapshotsConfig = snapshots.Config
	// Deprecated: Use snapshots.RefusedError.
	RefusedError = snapshots.RefusedError
	// Deprecated: Use snapshots.Save.
	SaveSnapshot = snapshots.Save
	// Deprecated: Use snapshots.Saved.
	SnapshotSaved = snapshots.Saved
	// Deprecated: Use snapshots.Send.
	SendSnapshot = snapshots.Send
	// Deprecated: Use snapshots.Sent.
	SnapshotSent = snapshots.Sent
	// Deprecated: Use snapshots.Prune.
	PruneSnapshots = snapshots.Prune
	// Deprecated: Use snapshots.Remove.
	RemoveSnapshots = snapshots.Remove
	// Deprecated: Use snapshots.Removed.
	SnapshotsRemoved = snapshots.Removed
)

// These errors have moved to package raftactor/snapshots.
var (
	// Deprecated: Use snapshots.ErrNotFound.
	ErrNoSnapshot = snapshots.ErrNotFound
	// Deprecated: Use snapshots.ErrChecksum.
	ErrSnapshotChecksum = snapshots.ErrChecksum
	// Deprecated: Use snapshots.ErrStalled.
	ErrStalled = snapshots.ErrStalled
)

// NewSnapshotDir is a name of an earlier release.
//
// Deprecated: Use snapshots.OpenDirectory.
func NewSnapshotDir(dir string) (SnapshotFiles, error) { return snapshots.OpenDirectory(dir) }

// NewSnapshotMemory is a name of an earlier release.
//
// Deprecated: Use snapshots.NewMemory.
func NewSnapshotMemory() SnapshotFiles { return snapshots.NewMemory() }

// SnapshotsProps is a name of an earlier release.
//
// Deprecated: Use snapshots.Props.
func SnapshotsProps(files SnapshotFiles, cfg SnapshotsConfig) *actor.Props {
	return snapshots.Props(files, cfg)
}

// SnapshotsWireTypes is a name of an earlier release.
//
// Deprecated: Use snapshots.WireTypes.
func SnapshotsWireTypes() []proto.Message { return snapshots.WireTypes() }
