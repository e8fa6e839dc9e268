// Package coord has keys with transactions and watches, leases, locks, semaphores and elections. An app gets a [Client]
// from its node, and any other program from the client of the HTTP API. Both have the method Coordination. Apps need
// this package only to coordinate work outside of actors.
//
//	lease, err := c.Lease(ctx, 10*time.Second, "worker-1") // kept alive until it is closed
//	defer lease.Close(ctx)
//	lock, err := lease.Lock(ctx, "reports")
//	err = writeReport(lock.Context(), lock.Token())
//	err = lock.Unlock(ctx)
//
// Guarantees:
//   - Reads and transactions are linearizable. A write that fails had no effect, unless its error
//     matches [ErrUnknownOutcome].
//   - A lease expires no earlier than its time to live after its last keep-alive was sent, if the
//     rates of the monotonic clocks differ by less than 2 %. Wall clocks don't matter.
//   - A lock is granted in the order of the requests. Its context ends before its lease can expire.
//   - A process can be paused right after it has checked its context. So what a lock protects must
//     check the token: with [Lock.Held] in a transaction, or by refusing a token that is lower than
//     one that it has seen.
//   - Each grant has a higher token than all before. A restore or forced recovery ends all leases,
//     and tokens continue above the wall clock in microseconds.
//
// Limits:
//
//	key, name of a lock                       256 bytes of UTF-8 without control characters
//	value of a key; of a candidate            64 KiB; 1 KiB
//	keys; leases; holders and waiters         100,000 each
//	conditions; operations of a transaction   128 each, and 512 KiB in total
//	time to live                              1 s to 24 h
//	holders of a lock; with its waiters       1,000; 10,000
//	changes that a node keeps for watches     16 MiB
//	requests that wait in a node              16,384
package coord
