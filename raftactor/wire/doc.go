// Package wire is not for apps; it contains what the replicas of a Raft group exchange, and what they store in the log and
// in snapshots.
//
// Use [Step] to send Raft messages to another replica, [AppendEntry] and [DecodeEntry] for the data of a log entry, and [EncodeSnapshot] and
// [DecodeSnapshot] for the reference to a snapshot that a Raft message contains.
//
// A busy group sends and stores many entries, so Step and LogEntry are encoded by hand, without reflection and with few allocations. The result is byte
// for byte what the protobuf library writes.
package wire
