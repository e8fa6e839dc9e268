package metadata

// Deprecated: Use [MaxReplicationFactor].
const MaxReplicas = MaxReplicationFactor

// Deprecated: Use [NodeDead].
const NodeState_NODE_STATE_FAILED = NodeDead
