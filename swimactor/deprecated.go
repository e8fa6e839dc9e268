package swimactor

import (
	"github.com/hupe1980/rivven-cluster/swimactor/swim"
	"github.com/hupe1980/rivven-cluster/swimactor/wire"
)

// Deprecated: Use [wire.Message].
type Message = wire.Message

// Deprecated: Use [wire.Message_Ping].
type Message_Ping = wire.Message_Ping

// Deprecated: Use [wire.Message_Ack].
type Message_Ack = wire.Message_Ack

// Deprecated: Use [wire.Message_Mismatch].
type Message_Mismatch = wire.Message_Mismatch

// Deprecated: Use [wire.Message_PingReq].
type Message_PingReq = wire.Message_PingReq

// Deprecated: Use [wire.Message_Nack].
type Message_Nack = wire.Message_Nack

// Deprecated: Use [wire.Message_Gossip].
type Message_Gossip = wire.Message_Gossip

// Deprecated: Use [wire.Message_SyncRequest].
type Message_SyncRequest = wire.Message_SyncRequest

// Deprecated: Use [wire.Message_SyncEqual].
type Message_SyncEqual = wire.Message_SyncEqual

// Deprecated: Use [wire.Message_SyncBuckets].
type Message_SyncBuckets = wire.Message_SyncBuckets

// Deprecated: Use [wire.Message_SyncSummary].
type Message_SyncSummary = wire.Message_SyncSummary

// Deprecated: Use [wire.Message_SyncRecords].
type Message_SyncRecords = wire.Message_SyncRecords

// Deprecated: Use [wire.Message_LeaveNotice].
type Message_LeaveNotice = wire.Message_LeaveNotice

// Deprecated: Use [wire.Message_LeaveAck].
type Message_LeaveAck = wire.Message_LeaveAck

// Deprecated: Use [wire.Message_ConflictNotice].
type Message_ConflictNotice = wire.Message_ConflictNotice

// Deprecated: Use [wire.Record].
type Record = wire.Record

// Deprecated: Use [wire.Tag].
type Tag = wire.Tag

// Deprecated: Use [wire.Update].
type Update = wire.Update

// Deprecated: Use [wire.Ping].
type Ping = wire.Ping

// Deprecated: Use [wire.Ack].
type Ack = wire.Ack

// Deprecated: Use [wire.Mismatch].
type Mismatch = wire.Mismatch

// Deprecated: Use [wire.PingReq].
type PingReq = wire.PingReq

// Deprecated: Use [wire.Nack].
type Nack = wire.Nack

// Deprecated: Use [wire.Gossip].
type Gossip = wire.Gossip

// Deprecated: Use [wire.SyncRequest].
type SyncRequest = wire.SyncRequest

// Deprecated: Use [wire.SyncEqual].
type SyncEqual = wire.SyncEqual

// Deprecated: Use [wire.SyncBuckets].
type SyncBuckets = wire.SyncBuckets

// Deprecated: Use [wire.Summary].
type Summary = wire.Summary

// Deprecated: Use [wire.SyncSummary].
type SyncSummary = wire.SyncSummary

// Deprecated: Use [wire.SyncRecords].
type SyncRecords = wire.SyncRecords

// Deprecated: Use [wire.LeaveNotice].
type LeaveNotice = wire.LeaveNotice

// Deprecated: Use [wire.LeaveAck].
type LeaveAck = wire.LeaveAck

// Deprecated: Use [wire.ConflictNotice].
type ConflictNotice = wire.ConflictNotice

// Deprecated: Use [wire.File_swimactor_wire_swim_proto].
var File_swimactor_swim_proto = wire.File_swimactor_wire_swim_proto

// Deprecated: Use [wire.Encode].
func Encode(msg swim.Message) *Message { return wire.Encode(msg) }

// Deprecated: Use [wire.Decode].
func Decode(msg *Message) swim.Message { return wire.Decode(msg) }
