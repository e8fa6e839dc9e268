package placement

// Deprecated: Use [Dead].
const Failed = Dead

// Deprecated: Use [ReplicaDead].
const ReplicaFailed = ReplicaDead

// Deprecated: Use [LeaderDead].
const LeaderFailed = LeaderDead
