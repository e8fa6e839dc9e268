// Package limits does the accounting for limits that hold for the whole cluster. It sends nothing and reads no clock:
// package limiter has the actors, and all times are given on the caller's Env.Boot.
//
// An attempt under a limit needs a [Permit], which stands for a slot and for one start of the rate. The
// [Ledger] of the limit decides which node gets permits, and for which tenant. The [Pool] of a node
// passes them on to the partitions whose activities wait.
//
//	lane ──Queue──▶ Pool ──Exchange──▶ Ledger ──Note──▶ metadata
//	     ◀─Permit──      ◀───Grant────
//
// An [Exchange] lists all that a node holds and wants, and not what has changed. A node has one Exchange under way at a
// time, and ignores late answers. So a lost message leaks nothing, and a new ledger learns from one round what its
// predecessor knew.
package limits
