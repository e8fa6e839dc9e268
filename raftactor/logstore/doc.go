// Package logstore is not for apps; it stores the Raft logs of all groups of a node in one database file with a journal.
//
// [OpenBolt] opens the file in a data directory, [NewMemory] makes a store in memory. One actor, made by [Props], writes for all groups: a group
// sends it [Write] and may acknowledge entries once it received [Written] without an error. Groups read through [Reader].
//
//	group ── *Write ──▶ persistence actor: collects the writes of all groups while a batch is in flight
//	                      └─ Submit(batch) ──▶ Store: one journal frame, synced ── Completion ──▶ actor ── *Written ──▶ group
//
// Guarantees:
//
//   - A write that was answered without an error is synced to disk. A group's writes take effect in order: after a failed one, later ones fail too.
//   - A failed commit or sync is final. The store stops, the actor answers all waiting requests and fails fatally, and the next start reads the
//     disk again. A full disk is noticed before anything is written, and is not final.
//   - A write after which the log could not be recovered is refused with an [InvalidWriteError].
//   - Everything is verified when it is read. Damage leads to a [DamageError], never to an older state.
//
// The actor and the memory store are deterministic. The bolt store has a goroutine that writes, and one that moves records from the journal to the
// database.
package logstore
