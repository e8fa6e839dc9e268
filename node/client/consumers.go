package client

import (
	"context"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
)

// Consumers is the list of the consumers of logs.
// For its fields, see [inspection.Consumers].
type Consumers = inspection.Consumers

// Consumer says how far a consumer has got in its topic.
// For its fields, see [inspection.Consumer].
type Consumer = inspection.Consumer

// ConsumerPartition is a consumer's progress in one partition.
// For its fields, see [inspection.ConsumerPartition].
type ConsumerPartition = inspection.ConsumerPartition

// ResetConsumer says where to move a consumer's cursors.
// For its fields, see [inspection.ResetConsumer].
type ResetConsumer = inspection.ResetConsumer

// ConsumerReset is the result of a reset.
// For its fields, see [inspection.ConsumerReset].
type ConsumerReset = inspection.ConsumerReset

// CursorMove has the offsets of a cursor before and after a reset.
// For its fields, see [inspection.CursorMove].
type CursorMove = inspection.CursorMove

// ConsumerState says whether a consumer gets on in a partition.
// For its values, see [inspection.ConsumerState].
type ConsumerState = inspection.ConsumerState

// The states of a consumer's partition.
const (
	ConsumerWaiting = inspection.ConsumerWaiting
	ConsumerRunning = inspection.ConsumerRunning
	ConsumerFailing = inspection.ConsumerFailing
	ConsumerLost    = inspection.ConsumerLost
	ConsumerStopped = inspection.ConsumerStopped
)

// Consumers lists the consumers of logs with their lags.
func (c *Client) Consumers(ctx context.Context) (*Consumers, error) {
	return Invoke(ctx, c, Operations.ListConsumers(), nil, nil)
}

// Consumer returns the cursor, lag, node and last error of each partition of a consumer.
func (c *Client) Consumer(ctx context.Context, name string) (*Consumer, error) {
	return Invoke(ctx, c, Operations.GetConsumer(), nil, nil, name)
}

// ResetConsumer moves the cursors of a consumer, also while it runs.
func (c *Client) ResetConsumer(ctx context.Context, name string, to ResetConsumer) (*ConsumerReset, error) {
	return Invoke(ctx, c, Operations.ResetConsumer(), &to, nil, name)
}
