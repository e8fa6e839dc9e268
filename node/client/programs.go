package client

import (
	"context"
	"encoding/json"
)

// Programs returns the types of the kinds in each program that the nodes run, as the JSON that openapi.yaml
// describes. The command "deploy check" compares them with its own.
func (c *Client) Programs(ctx context.Context) (json.RawMessage, error) {
	var programs json.RawMessage
	if err := c.do(ctx, callOf(Operations.ListPrograms().Spec, nil), &programs); err != nil {
		return nil, err
	}
	return programs, nil
}
