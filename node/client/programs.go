package client

import (
	"context"
	"encoding/json"
)

// Programs returns the types of the kinds in each program that the nodes run, as the JSON that openapi.yaml
// describes. The command "deploy check" compares them with its own. Older nodes answer with CodeNotFound.
func (c *Client) Programs(ctx context.Context) (json.RawMessage, error) {
	programs, err := get[json.RawMessage](ctx, c, "/v1/programs", nil)
	if err != nil {
		return nil, err
	}
	return *programs, nil
}
