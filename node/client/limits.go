package client

import (
	"context"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
)

// Limits is the list of the limits that apps have declared for the whole cluster.
// For its fields, see [inspection.Limits].
type Limits = inspection.Limits

// Limit is a limit for the attempts of activities, as ringactor.Limit declares it.
// For its fields, see [inspection.Limit].
type Limit = inspection.Limit

// LimitValues are the bounds of a limit. Zero sets none.
// For its fields, see [inspection.LimitValues].
type LimitValues = inspection.LimitValues

// LimitUsage is what the nodes have reported last.
// For its fields, see [inspection.LimitUsage].
type LimitUsage = inspection.LimitUsage

// Limits lists the limits with their use.
func (c *Client) Limits(ctx context.Context) (*Limits, error) {
	return Invoke(ctx, c, Operations.ListLimits(), nil, nil)
}

// OverrideLimit sets the values that aren't zero, and leaves the others as they are. They outlast restarts
// and deployments. Attempts that are running go on.
func (c *Client) OverrideLimit(ctx context.Context, name string, values LimitValues) (*Limit, error) {
	return Invoke(ctx, c, Operations.OverrideLimit(), &values, nil, name)
}

// ResetLimit goes back to the values in the app's code.
func (c *Client) ResetLimit(ctx context.Context, name string) (*Limit, error) {
	return Invoke(ctx, c, Operations.ResetLimit(), nil, nil, name)
}
