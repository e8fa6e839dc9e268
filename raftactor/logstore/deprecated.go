package logstore

import (
	"github.com/hupe1980/rivven-cluster/raftactor/internal/snapshotpb"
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
	Reason   = snapshotpb.Reason
	Ref      = snapshotpb.Ref
	Offer    = snapshotpb.Offer
	Accept   = snapshotpb.Accept
	Chunk    = snapshotpb.Chunk
	Ack      = snapshotpb.Ack
	Complete = snapshotpb.Complete
	Refuse   = snapshotpb.Refuse
)

// Deprecated: Only nodes read and write the wire format.
const (
	Reason_REASON_UNSPECIFIED = snapshotpb.Reason_REASON_UNSPECIFIED
	Reason_REASON_BUSY        = snapshotpb.Reason_REASON_BUSY
	Reason_REASON_TOO_LARGE   = snapshotpb.Reason_REASON_TOO_LARGE
	Reason_REASON_INVALID     = snapshotpb.Reason_REASON_INVALID
	Reason_REASON_CHECKSUM    = snapshotpb.Reason_REASON_CHECKSUM
	Reason_REASON_IO          = snapshotpb.Reason_REASON_IO
	Reason_REASON_UNKNOWN     = snapshotpb.Reason_REASON_UNKNOWN
)

// These are names of an earlier release.
//
// Deprecated: Only nodes read and write the wire format.
var (
	Reason_name                             = snapshotpb.Reason_name
	Reason_value                            = snapshotpb.Reason_value
	File_raftactor_logstore_snapshots_proto = snapshotpb.File_raftactor_internal_snapshotpb_snapshot_proto
)
