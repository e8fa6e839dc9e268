// Package backup collects the state of all Raft groups of a cluster from the nodes that have them.
//
// Every node runs one actor ([Props]). It serves the node's snapshots to other nodes, and starts a
// collector for each backup file that a local caller reads with [Next]. The actors only pass messages. The work is
// blocking code in tasks, which ask the nodes through cluster.go. A file (file.go) is collected in two phases:
//
//  1. It reads the metadata, asks all nodes which groups they store, and has one replica of each
//     group take a snapshot at or after a read index. It repeats this while groups are missing, so
//     it follows kinds that are created, moved, repaired or deleted in the meantime.
//  2. It passes the snapshots to the caller, one chunk for each request. If a snapshot can't be
//     opened, it goes back to the first phase for that group, but keeps the metadata.
//
// If durable actors exchange messages, the first phase makes their snapshots a consistent cut
// (cut.go). These can't be replaced in the second phase. The cursors of consumers get a cut of their
// own, with the ledger of transactions, before all other groups (cursors.go).
//
// The logs of topics come after all groups (topics.go). Compacted ones must also fit the ledger (compaction.go).
//
// A collector keeps the metadata and one chunk in memory, and nothing on disk. So a group can't
// change its source after its first chunk: if that node stays away, the backup fails.
//
// A point refers to the archives of tiered logs, and saves only what follows them (archive_point.go). Its writer then
// lets the disks drop that part (archive_release.go), and checks and sweeps the archives (archive_check.go).
//
// A node with a [Schedule] also runs a scheduler. The voters among these compare the settings of all nodes
// (census.go), and so agree on one writer, which is usually the leader of the metadata. The writer starts one
// attempt after the other, each of which writes a restore point to a bucket (attempt.go, and package
// points). Beside them, it checks that the bucket still has what the kept points need (check.go).
package backup
