// Package split implements the rules by which a durable partition gives half of its keys to a new partition. It is
// pure: package leader adds the timers and the messages.
//
// A split has these steps. DESIGN.md of package durable has the reasons.
//
//  1. The metadata get a new partition, the child, which owns no keys yet. Its group is created like any other.
//  2. The parent copies the child's records to it while it goes on serving ([Copy]).
//  3. The parent pauses until the child has all records, and seals itself with an entry that stops all its turns.
//  4. The parent asks the metadata to finish the split. That is the moment at which the keys move.
//  5. Both halves see that, store which keys they now own, and serve. The parent deletes the moved records ([Sweep]).
//
// The next split need not wait for the sweep, because a copy takes only records of its child's keys.
//
// Before step 4 an operator can stop the split. The metadata then refuse to finish it, and the parent serves all its
// keys again and asks the metadata to remove the child.
//
// No leader remembers which step it is in. [CourseOf] derives the [Phase] from the partition's share and the metadata,
// so the next leader goes on where the previous leader has stopped.
package split
