// Package wipe removes erased data from the files of all nodes.
//
// Nobody tracks where the bytes of a key have been. They also lie in the parent of a split, in partitions that exchanged
// messages with the key, and in the free pages of nodes that no longer have a replica. So every node wipes all its
// replicas of durable kinds, and then its log store. The nodes agree through the metadata alone:
//
//  1. The leader of a partition reports its erasures, and its node notes that a wipe is owed (steward.go).
//  2. After half of the allowed time, or when an operator asks, a round begins. It covers all erasures so far.
//  3. Each node makes a pass over its files, and reports the result (worker.go).
//  4. A replica that hadn't wiped yet may have sent its old snapshot and log to a node that had already finished. So the
//     leader of the metadata orders further passes, until no replica had anything to do. Usually that is the second.
//  5. The leader breaks the chains of the restore points, and ends the round once there is a new point.
//
// A new round replaces a stalled one, so a node that stays away doesn't keep the others from wiping.
package wipe
