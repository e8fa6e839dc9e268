// Package split implements the rules by which a durable partition gives half of its keys to a new partition. It is
// pure: package leader adds the timers and the messages.
//
// A split has these steps. DESIGN.md of package durable has the reasons.
//
//  1. The metadata get a child that is filling. Its group is created like any other.
//  2. The parent copies the child's records to it while it goes on serving ([Copy]).
//  3. It pauses until the child has all, and seals itself with an entry.
//  4. It lets the metadata finish the split. That is the moment at which the keys move.
//  5. Both halves see that, write their new share, and serve. The parent sweeps out the rest ([Sweep]).
//
// The next split need not wait for the sweep, because a copy takes only records of its child's keys.
//
// Before step 4 an operator can stop it. The metadata then refuse to finish it, and the parent serves
// all its keys again and lets them remove the child.
//
// No leader remembers which step it is in. [CourseOf] derives the [Phase] from the partition's share and the metadata,
// so the next leader goes on where the previous leader has stopped.
package split
