package client

// PartitionState says how well a partition of a tracked topic works.
type PartitionState string

// The states of a partition. If several apply, it has the last of them.
const (
	PartitionHealthy         PartitionState = "healthy"          // it has the wanted replicas, and all are in sync
	PartitionMoving          PartitionState = "moving"           // it has enough replicas in sync, but others are wanted
	PartitionUnderReplicated PartitionState = "under_replicated" // a replica is missing or behind
	PartitionMoveStuck       PartitionState = "move_stuck"       // its move makes no progress
	PartitionBelowMinimum    PartitionState = "below_minimum"    // too few in-sync replicas run to acknowledge a write
	PartitionOffline         PartitionState = "offline"          // it has no leader that runs
	PartitionUnknown         PartitionState = "unknown"          // its nodes or the current metadata could not be observed
)

// PartitionCounts counts the partitions of tracked topics in each [PartitionState].
type PartitionCounts struct {
	Healthy         int `json:"healthy"`
	Moving          int `json:"moving"`
	UnderReplicated int `json:"under_replicated"`
	MoveStuck       int `json:"move_stuck"`
	BelowMinimum    int `json:"below_minimum"`
	Offline         int `json:"offline"`
	Unknown         int `json:"unknown"`
}

// TopicHealth says which partitions of a tracked topic need attention.
type TopicHealth struct {
	Name string `json:"name"`
	// Undeclared is true if no node's program declares the topic.
	Undeclared bool `json:"undeclared,omitempty"`
	// Unhealthy lists the partitions whose state is not PartitionHealthy, in ascending order.
	Unhealthy []PartitionHealth `json:"unhealthy,omitempty"`
}

// PartitionHealth explains the state of a partition.
type PartitionHealth struct {
	Partition uint32         `json:"partition"`
	State     PartitionState `json:"state"`
	// InSync lists the members of the in-sync set that answer, and have opened their data.
	InSync []uint64 `json:"in_sync,omitempty" openapi:"[]NodeID"`
	// Detail gives the reason for the state, and the progress of replicas that are catching up.
	Detail string `json:"detail"`
}

// TopicSummary counts the topics and their partitions.
type TopicSummary struct {
	Topics     int `json:"topics"`
	Partitions int `json:"partitions"`
	// Listed has the first topics: those with a partition in the worst state come first, and otherwise they are sorted by name.
	Listed []TopicCounts `json:"listed"`
}

// TopicCounts sums up one topic.
type TopicCounts struct {
	Name       string `json:"name" openapi:"TopicName"`
	Partitions int    `json:"partitions"`
	Tracked    bool   `json:"tracked"`
	// States is absent for an untracked topic.
	States PartitionCounts `json:"states,omitzero"`
}
