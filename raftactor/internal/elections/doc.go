// Package elections decides when a replica campaigns. It counts time in ticks, and uses neither
// RawNode nor the network.
//
// [Clock] turns time into ticks of RawNode, which end in an election timeout, and makes the timeouts longer while elections fail. If the leader's process has
// exited, or the group is new, [Turns] lets the voters campaign one after the other without waiting for an election timeout.
package elections
