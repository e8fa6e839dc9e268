// Package readindex keeps the linearizable reads of a replica in order until they can be answered, see
// section 6.4 of Ongaro's dissertation on Raft.
//
// A read waits in a [Queue] three times: until the replica requests a read index from the leader, one for all reads that wait by then; until a quorum has confirmed
// that the leader still leads; and until the state machine has the entries up to the index. The package knows no Raft node and no actor. Times are in ticks.
package readindex
