// Package points is the format of restore points in a bucket: it names, writes, reads and expires them.
// It knows no cluster, reads no clock and starts no goroutine unless a reader asks for that.
//
// Each cluster has a folder of its own, its series:
//
//	SERIES/points/NAME    the manifest of a point, which exists once that is written
//	SERIES/data/NAME      parts of the snapshots and logs of many groups
//	SERIES/broken/NAME    marks points of which the bucket has lost something
//	SERIES/reserve/NAME   random bytes, which keep room for the groups while logs fill the bucket
//
// For each group, a manifest has a chain: a snapshot and all entries after it, as extents of objects.
// A point continues the chains of the one before it, or begins them again. The same goes for the logs of topics
// ([Log]), each of which shares objects only with the other logs of its topic.
//
// # Writers
//
// An attempt to write a point has a ticket, a number that the cluster gives out once, in ascending
// order. All its objects have the ticket in their names, so none is ever overwritten. An attempt that was
// given up may still write its manifest at any time. It doesn't matter: each name says which point it
// follows, and the points are those that can be reached from the highest ticket ([Lineage]).
//
// So a point needs only objects with its own ticket, and objects that its predecessor needs. That lets
// [Sweep] find all that can be deleted from the names and two manifests. It also reads the manifest of a point that
// [Name.Skips] others, and that of the last complete one.
package points
