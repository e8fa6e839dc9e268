// Package turn runs the handler of a durable kind, and collects what its turns change in one entry.
//
// A [Turn] is what a handler sees. A [Batch] evaluates requests one after the other on a fork of the
// partition's state, so each turn sees the earlier ones, and writes the same changes to its entry. The
// package is pure: it has no timers, sends nothing, and takes time and randomness from its [Runner].
//
// # The path of a turn
//
// However a key is reached, the same five stages follow:
//
//	request ──┐
//	message ──┤
//	reminder ─┼─▶ gate ─▶ expiry ─▶ screen ─▶ handler ─▶ write
//	step ─────┤                        │                   ▲
//	import ───┘                        └─ without handler ─┘
//
// The gate (package gate) says whether the key has moved, is paused or is locked. It only asks, so whatever it
// stops has had no effect. The entrance then decides only where its input waits: a request goes back to its
// router, a message stays in the inbox, a reminder is held, and a step queues for the lock or aborts.
//
// Expiry (expiry.go) deletes a key whose time is up, so that no handler sees it, however far the background
// job has got. It comes after the gate, because a key that can't have turns can't renew itself. Deleting may
// lock the key, and overdue work has to run first, so this stage can stop the input too. [path.enter] is
// these two stages.
//
// The screen ([Partition.Screen]) keeps the handler from an input that has crashed or blocked a process before. It comes
// last, because from then on a crash counts against that input.
//
// The handler (call.go) writes to a fork of its own, and all that it asks for is encoded into a value of type
// changes. If it fails or panics, that value is dropped. Imports, deletions and expiry make the same value
// without a handler.
//
// The write (write.go) adds what follows from the changes: unique values, index entries, and the stamp, which is the
// time from which the key's expiry counts. It checks the limits, the queues and the budget, and only then adds anything
// to the entry. A turn that changes a unique value becomes a transaction here. A step of a transaction is checked when
// it is prepared, and added to an entry only when it is committed.
//
// # The parts of a batch
//
// A batch consists of parts, which [Batch] lists. They share only the [builder] of the entry. The declaration of each
// part shows its own state, and which other parts it uses. The parts that keep records use no part that runs turns.
// The other parts depend on each other in circles, because turns do: a message may begin a transaction, whose decision
// lets the next message have its turn.
//
// The rules for indexes, unique values and expiry are in packages indexes, unique and expiry. The files with the same
// names connect these packages to a batch, and contain their jobs.
//
// Work that belongs to no key's turn is a [Job]. The list in jobs.go is run by leaders and by the harness alike.
package turn
