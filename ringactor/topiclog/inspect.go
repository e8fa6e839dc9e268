package topiclog

import (
	"context"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/dispatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// This file has what the admin API needs to show records to an operator, and to write some.

// Inspect is like [Client.Fetch] without a wait, but includes the records of open, aborted and lost transactions. It
// also returns the runs of the page's records that belong to transactions, in order and with their fates.
func (k Raw) Inspect(ctx context.Context, topic string, partition uint32, from Cursor, maxBytes int) (Page, []ledger.Run, error) {
	c := k.client
	defer c.readers.Add(-1)
	if err := c.addReader(dispatch.Name{Topic: topic, Partition: partition}); err != nil {
		return Page{}, nil, err
	}
	var borrowed loan
	defer c.pages.repay(&borrowed)
	for {
		f := &fetch{
			call:     c.callFor(ctx, topic, partition),
			from:     from,
			maxBytes: min(maxBytes, storage.MaxBytes),
			loan:     &borrowed,
		}
		page, err := f.runStored(ctx)
		if err == nil && len(f.runs) > 0 {
			err = f.resolve(ctx)
		}
		if err != nil || len(page.Events) > 0 || page.Next.Offset >= page.End.Offset {
			return page, f.runs, err
		}
		from = page.Next
	}
}

// Partitioner returns the function with which a [Producer] without options would now find the partition of a key.
func (k Raw) Partitioner(ctx context.Context, topic string) (func(key []byte) uint32, error) {
	keys, _, err := (&Producer{client: k.client, topic: topic}).awaitTopic(ctx)
	if err != nil {
		return nil, err
	}
	return func(key []byte) uint32 { return keys.hash.partitionOf(key, keys.count) }, nil
}
