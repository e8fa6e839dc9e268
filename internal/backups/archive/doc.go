// Package archive is the format of the part of a log that has left the disks for the destination of backups. It reads no
// clock and starts no goroutine. DESIGN.md has the rules that keep the records safe.
//
// A partition's archive is a tree. Its root is the [Index], a key of the metadata. All else is immutable, encrypted,
// and in the folder of the cluster that has written it, its owner:
//
//	archive/OWNER/TOPIC_ID/PARTITION/NAME   a section, which has batches, or a page, which lists sections or other pages
//	archive/OWNER/keys/NAME                 a key, encrypted for the operator
//	archive/OWNER/markers/NAME              tells the destination from an empty one, or says who has claimed the folder
//
// The name of an object says all that the tree knows about it. So a listing can stand in for a page that is lost.
package archive
