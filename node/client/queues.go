package client

import (
	"context"
	"net/url"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
)

// QueueFigures is what a queue or a share group has beside a consumer's figures.
// For its fields, see [inspection.QueueFigures].
type QueueFigures = inspection.QueueFigures

// DeadRecords is one page of a queue's dead records.
// For its fields, see [inspection.DeadRecords].
type DeadRecords = inspection.DeadRecords

// DeadRecord names a record that a queue no longer delivers. [Client.Record] reads the record itself.
// For its fields, see [inspection.DeadRecord].
type DeadRecord = inspection.DeadRecord

// DecideDead retries or drops dead records.
// For its fields, see [inspection.DecideDead].
type DecideDead = inspection.DecideDead

// DeadDecided is the result of a retry or a drop.
// For its fields, see [inspection.DeadDecided].
type DeadDecided = inspection.DeadDecided

func deadPageQuery(from string) url.Values {
	if from == "" {
		return nil
	}
	return url.Values{"from": {from}}
}

// QueueDead returns up to 1,000 dead records of one of the app's queues. from is empty, or the Next of the page before.
func (c *Client) QueueDead(ctx context.Context, name, from string) (*DeadRecords, error) {
	return Invoke(ctx, c, Operations.ListQueueDead(), nil, deadPageQuery(from), name)
}

// DecideQueueDead retries or drops dead records of one of the app's queues.
func (c *Client) DecideQueueDead(ctx context.Context, name string, d DecideDead) (*DeadDecided, error) {
	return Invoke(ctx, c, Operations.DecideQueueDead(), &d, nil, name)
}

// ShareGroupDead is [Client.QueueDead] for a share group of Kafka's clients.
func (c *Client) ShareGroupDead(ctx context.Context, name, from string) (*DeadRecords, error) {
	return Invoke(ctx, c, Operations.ListShareGroupDead(), nil, deadPageQuery(from), name)
}

// DecideShareGroupDead is [Client.DecideQueueDead] for a share group of Kafka's clients.
func (c *Client) DecideShareGroupDead(ctx context.Context, name string, d DecideDead) (*DeadDecided, error) {
	return Invoke(ctx, c, Operations.DecideShareGroupDead(), &d, nil, name)
}
