package topiclog

import (
	"context"
	"iter"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// ReadToEnd is like [Client.Read], but ends without an error where the log ended when the loop began. So it yields all
// that was acknowledged or committed before, and it also ends if the log is empty, or if only aborted records remain.
//
// It waits for open transactions that have records before that end, because committed ones may follow them. So don't call
// it within a transaction that has appended to the same partition.
func (c *Client) ReadToEnd(ctx context.Context, topic string, partition uint32, from Cursor) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		if err := c.readToEnd(ctx, topic, partition, from, yield); err != nil {
			yield(Event{}, err)
		}
	}
}

func (c *Client) readToEnd(ctx context.Context, topic string, partition uint32, at Cursor, yield func(Event, error) bool) error {
	_, end, err := c.Bounds(ctx, topic, partition)
	if err != nil {
		return err
	}
	// The first page doesn't wait. It is fetched even at the end, because that checks the cursor.
	for wait := time.Duration(0); ; wait = time.Second {
		page, err := c.Fetch(ctx, topic, partition, at, storage.MaxBytes, wait)
		if err != nil {
			return err
		}
		for _, event := range page.Events {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if event.Offset >= end.Offset || !yield(event, nil) {
				return nil
			}
		}
		if page.Next == at && wait > 0 { // a transaction is open, or an accepted loss has moved the end back
			_, present, err := c.Bounds(ctx, topic, partition)
			if err != nil {
				return err
			}
			end.Offset = min(end.Offset, present.Offset)
		}
		if page.Next.Offset >= end.Offset {
			return nil
		}
		at = page.Next
	}
}
