package client

import "context"

// DrainStatus says what a node still has.
type DrainStatus struct {
	Node     uint64 `json:"node" openapi:"NodeID"`
	Draining bool   `json:"draining"`
	Replicas int    `json:"replicas"` // replicas of topics and kinds on the node
	Leaders  int    `json:"leaders"`  // partitions and Raft groups that the node leads
	Done     bool   `json:"done"`     // the node drains and has neither replicas nor leaderships
	// VoteNeeded is true while the metadata would lose its quorum if all nodes that drain were
	// stopped, and this one votes. The drain is not done until the autopilot has taken the vote.
	VoteNeeded bool `json:"vote_needed,omitempty"`
	// Dropping counts the former replicas of tracked topics whose data the node has yet to delete. The
	// drain waits for that only while the node runs.
	Dropping int `json:"dropping,omitempty"`
	// Progress describes a partition of a tracked topic that has not left the node, and how far it has got.
	Progress string `json:"progress,omitempty"`
	// Blocked says why the remaining replicas can't move, with the remedy. Empty if they can.
	Blocked string `json:"blocked,omitempty"`
	// Bytes is the size of the logs on the node, or 0 if the node doesn't tell.
	Bytes int64 `json:"bytes,omitempty"`
	// MissingBytes is the room that the other nodes lack to take those logs.
	MissingBytes int64 `json:"missing_bytes,omitempty"`
}

// Drain moves the replicas and leaderships of a node to other nodes, and gives it no new ones until Undrain. It returns at once; Drained
// returns the progress. A drained node can be stopped without a loss of redundancy.
func (c *Client) Drain(ctx context.Context, node uint64) (*DrainStatus, error) {
	return Invoke(ctx, c, Operations.Drain(), nil, nil, decimal(node))
}

// Undrain ends a drain: the node gets replicas again.
func (c *Client) Undrain(ctx context.Context, node uint64) (*DrainStatus, error) {
	return Invoke(ctx, c, Operations.Undrain(), nil, nil, decimal(node))
}

// Drained returns what a node still has.
func (c *Client) Drained(ctx context.Context, node uint64) (*DrainStatus, error) {
	return Invoke(ctx, c, Operations.GetDrain(), nil, nil, decimal(node))
}

// RemoveMember removes a node that has stopped from the cluster. A node with replicas is refused with CodeRefused: drain it first. If the
// node starts again, it joins again; BlockNode prevents that.
func (c *Client) RemoveMember(ctx context.Context, node uint64) error {
	return errorOf(Invoke(ctx, c, Operations.RemoveMember(), nil, nil, decimal(node)))
}
