// Package keyspace decides from which copy each key of a kind comes back after a loss. The repair
// of a running cluster and the offline recovery both use it.
//
// The name of a group doesn't say which keys a copy of it has. A replica or a backup may be any
// number of splits behind the metadata or ahead of them, and a child may have only some of its keys.
//
//  1. [Read] finds out which keys a copy has, and which it had earlier in its log (span.go).
//  2. [Choose] takes the newest copy that has all keys of a partition. If that has other keys too,
//     the partition's leader sweeps them out later (choose.go).
//  3. Copies that are ahead of the metadata have fewer keys than the partition. They can't be
//     merged, because each has numbered its messages and events by itself. [NextSplits] lets the
//     metadata catch up with them instead (splits.go).
package keyspace
