package raftactor

import (
	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/ticker"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// Rest is a name of an earlier release.
//
// Deprecated: Use [wire.Quiesce].
type Rest = wire.Quiesce

// Pulse is a name of an earlier release.
//
// Deprecated: Use [wire.NodeHeartbeat].
type Pulse = wire.NodeHeartbeat

// GroupStep is a name of an earlier release.
//
// Deprecated: Use [wire.GroupStep].
type GroupStep = wire.GroupStep

// LogEntry is a name of an earlier release.
//
// Deprecated: Use [wire.LogEntry].
type LogEntry = wire.LogEntry

// LogEntry_Command is a name of an earlier release.
//
// Deprecated: Use [wire.LogEntry_Command].
type LogEntry_Command = wire.LogEntry_Command

// LogEntry_OpenSession_ is a name of an earlier release.
//
// Deprecated: Use [wire.LogEntry_OpenSession_].
type LogEntry_OpenSession_ = wire.LogEntry_OpenSession_

// ChangeContext is a name of an earlier release.
//
// Deprecated: Use [wire.ChangeContext].
type ChangeContext = wire.ChangeContext

// AddressBook is a name of an earlier release.
//
// Deprecated: Use [wire.AddressBook].
type AddressBook = wire.AddressBook

// SnapshotHandle is a name of an earlier release.
//
// Deprecated: Use [wire.SnapshotHandle].
type SnapshotHandle = wire.SnapshotHandle

// SessionTable is a name of an earlier release.
//
// Deprecated: Use [wire.SessionTable].
type SessionTable = wire.SessionTable

// SessionState is a name of an earlier release.
//
// Deprecated: Use [wire.SessionState].
type SessionState = wire.SessionState

// StoredResult is a name of an earlier release.
//
// Deprecated: Use [wire.StoredResult].
type StoredResult = wire.StoredResult

// LogEntry_OpenSession is a name of an earlier release.
//
// Deprecated: Use [wire.LogEntry_OpenSession].
type LogEntry_OpenSession = wire.LogEntry_OpenSession

// File_raftactor_raftactor_proto is a name of an earlier release.
//
// Deprecated: Use [wire.File_raftactor_wire_raft_proto].
var File_raftactor_raftactor_proto = wire.File_raftactor_wire_raft_proto

// TicksProps is a name of an earlier release.
//
// Deprecated: Use [ticker.Props].
func TicksProps() *actor.Props { return ticker.Props() }

// InitialWrite is a name of an earlier release.
//
// Deprecated: Use [members.InitialWrite].
func InitialWrite(group string, voters []Peer) logstore.GroupWrite {
	return members.InitialWrite(group, voters)
}

// Members is a name of an earlier release.
//
// Deprecated: Use [members.OfSnapshot].
func Members(ref *logstore.SnapshotRef) (voters, learners []Peer, err error) {
	return members.OfSnapshot(ref)
}

// SoleVoter is a name of an earlier release.
//
// Deprecated: Use [members.SoleVoter].
func SoleVoter(ref *logstore.SnapshotRef, voter Peer) *logstore.SnapshotRef {
	return members.SoleVoter(ref, voter)
}

// WithoutChanges is a name of an earlier release.
//
// Deprecated: Use [members.WithoutChanges].
func WithoutChanges(entries []*raftpb.Entry) (out []*raftpb.Entry, changes int) {
	return members.WithoutChanges(entries)
}

// TicksWireTypes is a name of an earlier release.
//
// Deprecated: Use [ticker.WireTypes].
func TicksWireTypes() []proto.Message { return ticker.WireTypes() }
