// Package snapshotpb contains the generated code of snapshot.proto: the reference to a snapshot, which log records and snapshot files contain, and the messages that
// transfer a snapshot between nodes.
package snapshotpb
