package swimactor

import (
	"github.com/hupe1980/rivven-cluster/swimactor/swim"
	"github.com/hupe1980/rivven-cluster/swimactor/wire"
)

// Message is a name of an earlier release.
//
// Deprecated: Use [wire.Message].
type Message = wire.Message

// Message_Ping is a name of an earlier release.
//
// Deprecated: Use [wire.Message_Ping].
type Message_Ping = wire.Message_Ping

// Message_Ack is a name of an earlier release.
//
// Deprecated: Use [wire.Message_Ack].
type Message_Ack = wire.Message_Ack

// Message_Mismatch is a name of an earlier release.
//
// Deprecated: Use [wire.Message_Mismatch].
type Message_Mismatch = wire.Message_Mismatch

// Message_PingReq is a name of an earlier release.
//
// Deprecated: Use [wire.Message_PingReq].
type Message_PingReq = wire.Message_PingReq

// Message_Nack is a name of an earlier release.
//
// Deprecated: Use [wire.Message_Nack].
type Message_Nack = wire.Message_Nack

// Message_Gossip is a name of an earlier release.
//
// Deprecated: Use [wire.Message_Gossip].
type Message_Gossip = wire.Message_Gossip

// Message_SyncRequest is a name of an earlier release.
//
// Deprecated: Use [wire.Message_SyncRequest].
type Message_SyncRequest = wire.Message_SyncRequest

// Message_SyncEqual is a name of an earlier release.
//
// Deprecated: Use [wire.Message_SyncEqual].
type Message_SyncEqual = wire.Message_SyncEqual

// Message_SyncBuckets is a name of an earlier release.
//
// Deprecated: Use [wire.Message_SyncBuckets].
type Message_SyncBuckets = wire.Message_SyncBuckets

// Message_SyncSummary is a name of an earlier release.
//
// Deprecated: Use [wire.Message_SyncSummary].
type Message_SyncSummary = wire.Message_SyncSummary

// Message_SyncRecords is a name of an earlier release.
//
// Deprecated: Use [wire.Message_SyncRecords].
type Message_SyncRecords = wire.Message_SyncRecords

// Message_LeaveNotice is a name of an earlier release.
//
// Deprecated: Use [wire.Message_LeaveNotice].
type Message_LeaveNotice = wire.Message_LeaveNotice

// Message_LeaveAck is a name of an earlier release.
//
// Deprecated: Use [wire.Message_LeaveAck].
type Message_LeaveAck = wire.Message_LeaveAck

// Message_ConflictNotice is a name of an earlier release.
//
// Deprecated: Use [wire.Message_ConflictNotice].
type Message_ConflictNotice = wire.Message_ConflictNotice

// Record is a name of an earlier release.
//
// Deprecated: Use [wire.Record].
type Record = wire.Record

// Tag is a name of an earlier release.
//
// Deprecated: Use [wire.Tag].
type Tag = wire.Tag

// Update is a name of an earlier release.
//
// Deprecated: Use [wire.Update].
type Update = wire.Update

// Ping is a name of an earlier release.
//
// Deprecated: Use [wire.Ping].
type Ping = wire.Ping

// Ack is a name of an earlier release.
//
// Deprecated: Use [wire.Ack].
type Ack = wire.Ack

// Mismatch is a name of an earlier release.
//
// Deprecated: Use [wire.Mismatch].
type Mismatch = wire.Mismatch

// PingReq is a name of an earlier release.
//
// Deprecated: Use [wire.PingReq].
type PingReq = wire.PingReq

// Nack is a name of an earlier release.
//
// Deprecated: Use [wire.Nack].
type Nack = wire.Nack

// Gossip is a name of an earlier release.
//
// Deprecated: Use [wire.Gossip].
type Gossip = wire.Gossip

// SyncRequest is a name of an earlier release.
//
// Deprecated: Use [wire.SyncRequest].
type SyncRequest = wire.SyncRequest

// SyncEqual is a name of an earlier release.
//
// Deprecated: Use [wire.SyncEqual].
type SyncEqual = wire.SyncEqual

// SyncBuckets is a name of an earlier release.
//
// Deprecated: Use [wire.SyncBuckets].
type SyncBuckets = wire.SyncBuckets

// Summary is a name of an earlier release.
//
// Deprecated: Use [wire.Summary].
type Summary = wire.Summary

// SyncSummary is a name of an earlier release.
//
// Deprecated: Use [wire.SyncSummary].
type SyncSummary = wire.SyncSummary

// SyncRecords is a name of an earlier release.
//
// Deprecated: Use [wire.SyncRecords].
type SyncRecords = wire.SyncRecords

// LeaveNotice is a name of an earlier release.
//
// Deprecated: Use [wire.LeaveNotice].
type LeaveNotice = wire.LeaveNotice

// LeaveAck is a name of an earlier release.
//
// Deprecated: Use [wire.LeaveAck].
type LeaveAck = wire.LeaveAck

// ConflictNotice is a name of an earlier release.
//
// Deprecated: Use [wire.ConflictNotice].
type ConflictNotice = wire.ConflictNotice

// File_swimactor_swim_proto is a name of an earlier release.
//
// Deprecated: Use [wire.File_swimactor_wire_swim_proto].
var File_swimactor_swim_proto = wire.File_swimactor_wire_swim_proto

// Encode is a name of an earlier release.
//
// Deprecated: Use [wire.Encode].
func Encode(msg swim.Message) *Message { return wire.Encode(msg) }

// Decode is a name of an earlier release.
//
// Deprecated: Use [wire.Decode].
func Decode(msg *Message) swim.Message { return wire.Decode(msg) }
