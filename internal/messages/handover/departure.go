package handover

// Drain makes a replica refuse new proposals from now on. The answer is a *[Drained].
type Drain struct{}

// Drained says that the replica has answered all proposals that it has accepted.
type Drained struct{}

// Removed says that the group's configuration at a log index lacks the replica. Index 0 takes that back.
type Removed struct{ Index uint64 }
