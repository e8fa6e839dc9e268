// Package wipe removes erased data from the files of all nodes.
//
// Nobody tracks where the bytes of a key have been. They also lie in the parent of a split, in partitions that exchanged
// messages with the key, and in the free pages of nodes that no longer have a replica. But each partition knows the kinds
// that it has exchanged messages with. So a round has a scope, which begins with the partitions that have erased something
// and grows along those links. Every node wipes its replicas in the scope, and then its log store. The nodes agree
// through the metadata alone:
//
//  1. The leader of a partition reports its erasures, and its node notes that a wipe is owed (steward.go).
//  2. After half of the allowed time, or when an operator asks, a round begins. It covers all erasures so far.
//  3. Each node makes a pass over its files, and reports the result (worker.go). If one of its replicas belongs in the
//     scope and isn't there yet, it widens the scope and begins the next pass instead (scope.go).
//  4. A replica that hadn't wiped yet may have sent its old snapshot and log to a node that had already finished. So the
//     leader of the metadata orders further passes, until no replica had anything to do.
//  5. The leader breaks the scope's chains in the restore points, and ends the round once there is a new point.
//
// A new round replaces a stalled one, so a node that stays away doesn't keep the others from wiping.
package wipe
