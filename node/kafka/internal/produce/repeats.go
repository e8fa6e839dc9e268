package produce

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// The log recognizes a repeat by its sequences alone, as Kafka does. But kafkajs gives the sequences of a failed send to
// whatever it sends next, even if that send was stored. Kafka then acknowledges records that it doesn't have.

// resolveRepeat returns where the records of a batch are, once the log has found its stamp at a cursor. If other records are
// there, it stores the batch without a stamp. Refusing it could stall the producer, whose next batch gets the same sequences.
func (a *pendingAppend) resolveRepeat(ctx context.Context, h *Handlers, at topiclog.Cursor) (topiclog.Cursor, error) {
	isOther, err := a.differsFromLog(ctx, h, at)
	if err != nil {
		return at, fmt.Errorf("%w: the log has a batch with these sequences, but can't show it: %s", partition.ErrUnknownOutcome, err.Error())
	}
	if !isOther {
		return at, nil
	}
	h.Meters.ReusedSequences.Add(1)
	at, _, err = a.store(ctx, h.Logs, nil)
	return at, err
}

// differsFromLog compares the batch with the records from a cursor on, as far as the log still has them.
func (a *pendingAppend) differsFromLog(ctx context.Context, h *Handlers, at topiclog.Cursor) (bool, error) {
	select {
	case h.Readers <- struct{}{}:
		defer func() { <-h.Readers }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	plain, err := a.plainRecords(ctx, h)
	if err != nil {
		return false, err
	}
	sent, nextSent := kafkabatch.NewReader(plain), at.Offset
	for next := at.Offset; next < at.Offset+a.count; {
		page, err := h.Logs.Fetch(ctx, a.key.Topic, a.key.Partition, topiclog.Cursor{TopicID: at.TopicID, Offset: next}, a.size, 0)
		if _, isRemoved := errors.AsType[*topiclog.LostError](err); isRemoved {
			return false, nil
		}
		if err != nil || len(page.Events) == 0 {
			return false, err
		}
		for _, e := range page.Events {
			for ; nextSent <= e.Offset; nextSent++ { // compaction may have left holes
				if !sent.Next() {
					return false, nil
				}
			}
			if !hasContent(e, &sent) {
				return true, nil
			}
		}
		next = page.Next.Offset
	}
	return false, nil
}

// plainRecords returns the batch's records without compression. The append's cost covers them, because the log's copy is gone.
func (a *pendingAppend) plainRecords(ctx context.Context, h *Handlers) ([]byte, error) {
	if a.kept == nil {
		return a.plain, nil
	}
	b := a.kept[0]
	if b.Codec() == kafkabatch.None {
		return b.Records(), nil
	}
	select {
	case u := <-h.Unpackers:
		defer func() { h.Unpackers <- u }()
		return u.Decompress(b.Codec(), b.Records(), make([]byte, a.plainBytes+1))
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// hasContent compares an event with a reader's present record. It ignores timestamps, which kafkajs sets again in each attempt.
func hasContent(e topiclog.Event, r *kafkabatch.Reader) bool {
	if !bytes.Equal(e.Key, r.Key) || !bytes.Equal(e.Data, r.Value) || len(e.Headers) != r.Headers {
		return false
	}
	for _, h := range e.Headers {
		if key, value := r.NextHeader(); h.Key != string(key) || !bytes.Equal(h.Value, value) {
			return false
		}
	}
	return true
}
