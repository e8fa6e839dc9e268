package client

import "context"

// DevNodes lists the nodes that the command dev runs in its process.
type DevNodes struct {
	Nodes []DevNode `json:"nodes"` // by id
}

// DevNode is a node of the command dev.
type DevNode struct {
	ID      uint64 `json:"id"`
	Running bool   `json:"running"` // false from the moment at which the node begins to stop
	Admin   string `json:"admin"`   // its admin address, which stays open while it is down
}

// DevNodes lists the nodes of dev. If the node that answers doesn't run under dev, it fails with CodeNotFound, as do the
// methods that change these nodes.
func (c *Client) DevNodes(ctx context.Context) (*DevNodes, error) {
	return Invoke(ctx, c, Operations.ListDevNodes(), nil, nil)
}

// StopDevNode drains a node of dev, and returns when it has stopped. It does nothing if the node is down.
func (c *Client) StopDevNode(ctx context.Context, node uint64) (*DevNodes, error) {
	return Invoke(ctx, c, Operations.StopDevNode(), nil, nil, decimal(node))
}

// KillDevNode ends a node of dev without a word to the others. It does nothing if the node is down.
func (c *Client) KillDevNode(ctx context.Context, node uint64) (*DevNodes, error) {
	return Invoke(ctx, c, Operations.KillDevNode(), nil, nil, decimal(node))
}

// RestartDevNode starts a node of dev again, after draining it if it is running. It doesn't wait until the node has caught up.
func (c *Client) RestartDevNode(ctx context.Context, node uint64) (*DevNodes, error) {
	return Invoke(ctx, c, Operations.RestartDevNode(), nil, nil, decimal(node))
}
