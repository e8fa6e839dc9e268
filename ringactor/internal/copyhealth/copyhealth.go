// Package copyhealth has the local messages with which the replica of a log tells its host about its gaps and its
// disk. The host records them in the metadata, where they count in elections and before another copy is dropped.
package copyhealth

import "github.com/hupe1980/rivven-cluster/ringactor/topic"

// Gap is a range of offsets whose events a copy has lost. It includes From, but not To.
type Gap struct{ From, To uint64 }

// Report describes a copy, and replaces the previous report. The replica's actor sends it to its parent just before it
// calls Opened, and again whenever a field changes. An actor that has sent a report must answer each [Check].
type Report struct {
	Key topic.Key
	// Instance is the NewID of the actor's [topic.Open]. It tells the actor from its predecessors, which had the same PID.
	Instance topic.ID
	// Gaps may come in any order, and must not change after they were sent. They leave out what has been trimmed, and the
	// losses that an operator has accepted.
	Gaps []Gap
	// Full means that the disk has no room for appends.
	Full bool
	// Checked is the Number of the last [Check] that has succeeded, or 0.
	Checked uint64
}

// Check asks an actor to prove that its copy is still on a working disk, because another copy is about to be dropped.
// The actor answers with a [Report], after disk work that began later than this message, or else calls Fail. A full
// disk counts as working. Each check is sent once, and replaces any earlier one.
type Check struct{ Number uint64 }

// IgnoreDeadLetterLogging keeps a late report out of protoactor's log.
func (*Report) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps a late check out of protoactor's log.
func (*Check) IgnoreDeadLetterLogging() {}
