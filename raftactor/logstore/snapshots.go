package logstore

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/budget"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

// SnapshotRef identifies one snapshot of a group's state by Group, Index and Term. It also has the
// group's ConfState and Peers at that index, and the Size and Checksum of the data. The log refers to
// snapshots by it; package snapshots keeps the files. A reference with Size 0 has no file: it stands
// for the state of a new state machine, with which every group begins.
type SnapshotRef = logbase.SnapshotRef

// SnapshotRefFromProto decodes and checks a reference.
func SnapshotRefFromProto(in *logbase.Ref) (*SnapshotRef, error) {
	return logbase.SnapshotRefFromProto(in)
}

// Handle is the storage of a node as its groups use it: the actors that write, and the readers of
// what they wrote. Package raftactor calls it NodeStorage.
type Handle struct {
	Writer    *actor.PID // the actor of Props
	Reader    Reader
	Snapshots *actor.PID // the actor of snapshots.Props
	Files     snapshots.Reader
	Budget    *budget.Shared // from raftactor.NewBudget, shared by the groups; nil: no limit
}
