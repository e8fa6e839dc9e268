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

// Deprecated: Use [wire.Quiesce].
type Rest = wire.Quiesce

// Deprecated: Use [wire.NodeHeartbeat].
type Pulse = wire.NodeHeartbeat

// Deprecated: Use [wire.GroupStep].
type GroupStep = wire.GroupStep

// Deprecated: Use [wire.LogEntry].
type LogEntry = wire.LogEntry

// Deprecated: Use [wire.LogEntry_Command].
type LogEntry_Command = wire.LogEntry_Command

// Deprecated: Use [wire.LogEntry_OpenSession_].
type LogEntry_OpenSession_ = wire.LogEntry_OpenSession_

// Deprecated: Use [wire.ChangeContext].
type ChangeContext = wire.ChangeContext

// Deprecated: Use [wire.AddressBook].
type AddressBook = wire.AddressBook

// Deprecated: Use [wire.SnapshotHandle].
type SnapshotHandle = wire.SnapshotHandle

// Deprecated: Use [wire.SessionTable].
type SessionTable = wire.SessionTable

// Deprecated: Use [wire.SessionState].
type SessionState = wire.SessionState

// Deprecated: Use [wire.StoredResult].
type StoredResult = wire.StoredResult

// Deprecated: Use [wire.LogEntry_OpenSession].
type LogEntry_OpenSession = wire.LogEntry_OpenSession

// Deprecated: Use [wire.File_raftactor_wire_raft_proto].
var File_raftactor_raftactor_proto = wire.File_raftactor_wire_raft_proto

// Deprecated: Use [ticker.Props].
func TicksProps() *actor.Props { return ticker.Props() }

// Deprecated: Use [members.InitialWrite].
func InitialWrite(group string, voters []Peer) logstore.GroupWrite {
	return members.InitialWrite(group, voters)
}

// Deprecated: Use [members.OfSnapshot].
func Members(ref *logstore.SnapshotRef) (voters, learners []Peer, err error) {
	return members.OfSnapshot(ref)
}

// Deprecated: Use [members.SoleVoter].
func SoleVoter(ref *logstore.SnapshotRef, voter Peer) *logstore.SnapshotRef {
	return members.SoleVoter(ref, voter)
}

// Deprecated: Use [members.WithoutChanges].
func WithoutChanges(entries []*raftpb.Entry) (out []*raftpb.Entry, changes int) {
	return members.WithoutChanges(entries)
}

// Deprecated: Use [ticker.WireTypes].
func TicksWireTypes() []proto.Message { return ticker.WireTypes() }
