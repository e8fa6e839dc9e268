package client

import (
	"context"
)

// RaftGroup is a name of an earlier release.
//
// Deprecated: Use [Client.Group] and [Group.Status].
func (c *Client) RaftGroup(ctx context.Context, group string) (*RaftGroup, error) {
	return c.Group(group).Status(ctx)
}

// TransferLeadership is a name of an earlier release.
//
// Deprecated: Use [Client.Group] and [Group.TransferLeadership].
func (c *Client) TransferLeadership(ctx context.Context, group string, to uint64) (*RaftTransferred, error) {
	return c.Group(group).TransferLeadership(ctx, to)
}

// TakeSnapshot is a name of an earlier release.
//
// Deprecated: Use [Client.Group] and [Group.TakeSnapshot].
func (c *Client) TakeSnapshot(ctx context.Context, group string) (*RaftSnapshot, error) {
	return c.Group(group).TakeSnapshot(ctx)
}

// ChangeRaftMember is a name of an earlier release.
//
// Deprecated: Use [Client.Group] and [Group.ChangeMember].
func (c *Client) ChangeRaftMember(ctx context.Context, group string, change RaftChange, node uint64, replica string) (*RaftMembers, error) {
	return c.Group(group).ChangeMember(ctx, change, node, replica)
}
