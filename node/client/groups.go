package client

import "context"

// GroupState is the state of a Raft group, as its replicas have described it.
type GroupState string

// The states of a group. It works in the first three.
const (
	GroupHealthy         GroupState = "healthy"          // its voters are the wanted ones, and have caught up
	GroupMoving          GroupState = "moving"           // it has enough voters, but others are wanted
	GroupUnderReplicated GroupState = "under_replicated" // a voter is missing or behind
	GroupLeaderless      GroupState = "leaderless"       // a quorum runs, but has no leader that serves
	GroupLost            GroupState = "lost"             // too many voters are down, have halted or have lost their data
	GroupUnknown         GroupState = "unknown"          // too few of its replicas could be observed
)

// GroupCounts has the number of groups in each GroupState.
type GroupCounts struct {
	Healthy         int `json:"healthy"`
	Moving          int `json:"moving"`
	UnderReplicated int `json:"under_replicated"`
	Leaderless      int `json:"leaderless"`
	Lost            int `json:"lost"`
	Unknown         int `json:"unknown"`
}

// Redundancy says whether all Raft groups have the voters that they should have: the metadata, the
// partitions of kinds, and the groups of an app. It also says whether the replicas of tracked topics are in sync.
type Redundancy struct {
	Groups GroupCounts `json:"groups"`
	// TopicPartitions counts the partitions of tracked topics.
	TopicPartitions PartitionCounts `json:"topic_partitions,omitzero"`
	// Missing says what is missing or unknown. It is empty if the redundancy is complete.
	Missing string `json:"missing"`
	// MissingOnRunningNodes is the same, but lets a group that works lack its replicas on nodes
	// that don't answer.
	MissingOnRunningNodes string `json:"missing_on_running_nodes"`
}

// StopAnswer says whether a node can be stopped.
type StopAnswer string

// The answers. Only StopSafe permits a stop.
const (
	StopSafe    StopAnswer = "safe"
	StopUnsafe  StopAnswer = "unsafe"
	StopUnknown StopAnswer = "unknown"
)

// StopCheck is the result of CanStop.
type StopCheck struct {
	Node    uint64     `json:"node" openapi:"NodeID"`
	Answer  StopAnswer `json:"answer"`
	Reasons []string   `json:"reasons"` // one for each group at risk, up to 20
	More    int        `json:"more"`    // number of further reasons
}

// CanStop says whether each group would keep a quorum of voters that have caught up, each
// partition of a tracked topic its minimum of in-sync replicas, and each other partition a replica
// that can lead, if the node stopped now. It reserves nothing: stop one
// node at a time. A node that the cluster doesn't know is an error with CodeNotFound.
func (c *Client) CanStop(ctx context.Context, node uint64) (*StopCheck, error) {
	return Invoke(ctx, c, Operations.CanStop(), nil, nil, decimal(node))
}
