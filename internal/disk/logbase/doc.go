// Package logbase has the types that the log store shares with snapshots and checkpoints. Package
// logstore exports them. They are defined here because logstore imports the other two.
//
// snapshot.proto declares the reference to a snapshot, which log records and snapshot files contain, and the messages
// that transfer a snapshot between nodes.
package logbase
