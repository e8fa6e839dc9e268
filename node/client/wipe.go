package client

import (
	"context"
	"time"
)

// WipeStatus says whether erased data may still be in the files of the cluster.
type WipeStatus struct {
	// Begun is the number of the latest wipe, or 0. A wipe covers all erasures before its beginning.
	Begun uint64 `json:"begun"`
	// Finished is the number of the latest wipe that has finished, or 0. It includes the work of all earlier wipes.
	Finished   uint64    `json:"finished"`
	FinishedAt time.Time `json:"finished_at,omitzero"`
	// OwedSince is the time of the oldest erasure, or request for a wipe, that no finished wipe covers.
	OwedSince time.Time `json:"owed_since,omitzero"`
	// Running says that a wipe is under way.
	Running bool `json:"running"`
	// Nodes lists the nodes that the running wipe waits for.
	Nodes []WipingNode `json:"nodes,omitempty"`
	// AwaitsPoint says that all nodes have wiped their files, and only a new restore point is missing.
	AwaitsPoint bool `json:"awaits_point,omitempty"`
	// LastPoint is the last restore point that may contain what the finished wipe has removed, or 0.
	LastPoint uint64 `json:"last_point,omitempty"`
	// LastPointExpires is about when that point will be deleted, if the cluster keeps running and writing points. It is
	// missing if the cluster no longer takes backups.
	LastPointExpires time.Time `json:"last_point_expires,omitzero"`
	// KeptPoint is one of those points that doesn't expire, because it is the last one with complete logs, or 0.
	KeptPoint uint64 `json:"kept_point,omitempty"`
}

// WipingNode is a node that hasn't finished its part of a wipe.
type WipingNode struct {
	ID uint64 `json:"id"`
	// Waits says why.
	Waits string `json:"waits"`
	// Unreachable says that the node is dead or has left. It wipes its files when it returns.
	Unreachable bool `json:"unreachable,omitempty"`
	// NeedsOperator says that only files are left which the node doesn't delete by itself, such as an archive.
	NeedsOperator bool `json:"needs_operator,omitempty"`
}

// Wipe makes all nodes remove erased data from their files now, which rewrites the partitions that can hold it. It returns
// at once. The wipe is over when [Client.WipeStatus] has a Finished of at least the Begun that this call has returned.
func (c *Client) Wipe(ctx context.Context) (*WipeStatus, error) {
	return Invoke(ctx, c, Operations.BeginWipe(), nil, nil)
}

// WipeStatus says whether a wipe is owed, and what it waits for.
func (c *Client) WipeStatus(ctx context.Context) (*WipeStatus, error) {
	return Invoke(ctx, c, Operations.GetWipe(), nil, nil)
}
