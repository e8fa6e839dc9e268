package client

import (
	"context"
	"net/url"
)

// Blocked is the list of blocked nodes.
type Blocked struct {
	Nodes []BlockedNode `json:"nodes"` // by id
}

// BlockedNode is a node whose messages all members refuse.
type BlockedNode struct {
	ID     uint64 `json:"id"`
	Reason string `json:"reason"`
}

// Blocked lists the blocked nodes.
func (c *Client) Blocked(ctx context.Context) (*Blocked, error) {
	return Invoke(ctx, c, Operations.ListBlocked(), nil, nil)
}

// BlockNode removes a node from the Raft group of the metadata, and makes all members refuse its certificate.
func (c *Client) BlockNode(ctx context.Context, node uint64, reason string) (*BlockedNode, error) {
	return Invoke(ctx, c, Operations.BlockNode(), nil, url.Values{"reason": {reason}}, decimal(node))
}

// UnblockNode lets a node join again.
func (c *Client) UnblockNode(ctx context.Context, node uint64) error {
	return errorOf(Invoke(ctx, c, Operations.UnblockNode(), nil, nil, decimal(node)))
}
