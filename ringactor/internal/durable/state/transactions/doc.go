// Package transactions defines the records and the messages with which several keys change at once, or not at all.
//
// The keys of a transaction form a chain, in an order that is the same for all transactions and that no split
// changes. A [Hop] travels along it:
//
//	            prepare           prepare
//	caller ──▶ first ──────▶ second ──────▶ last
//	       ◀── key   ◀────── key    ◀────── key
//	    answer       commit          commit
//
// Each key runs its turn, stores what that would change as an [Intent] in a [Lock], and passes the rest on. The last
// key commits, or any key aborts, and the decision travels back. Locks that are taken in one order can't deadlock, so
// nothing here has a timeout. Package turn runs the steps, and DESIGN.md of package durable gives the reasons.
package transactions
