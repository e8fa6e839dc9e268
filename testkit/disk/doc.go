// Package disk is not for apps; it simulates the disk of a [world.Host]: the log store and the snapshot files that a node
// keeps through its lives.
//
// A [Disk] has a [Model] of latency and faults. [Disk.Open] returns what the host's present life finds, [Disk.Crash] decides what the next
// one finds of writes that were not synced. The store passes the conformance suite of package logstore/storetest with each [CrashKind].
package disk
