// Package peers contains what a replica knows about the other replicas of its group: [Table] has their
// addresses and when they were last heard, [Lag] for how long they have been behind, and [Digests] whether their state is
// the same.
//
// The types are plain data without locks; the caller passes the time.
package peers
