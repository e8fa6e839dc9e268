package kafka

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// The log recognizes a repeat by its sequences alone, as Kafka does. But kafkajs gives the sequences of a failed send to
// whatever it sends next, even if that send was stored. Kafka then acknowledges records that it doesn't have.

// settleRepeat returns where the records of a batch are, once the log has found its stamp at a cursor. If other records are
// there, it stores the batch without a stamp. Refusing it could stall the producer, whose next batch gets the same sequences.
func (a *appending) settleRepeat(ctx context.Context, s *server, at topiclog.Cursor) (topiclog.Cursor, error) {
	isOther, err := a.differsFromLog(ctx, s, at)
	if err != nil {
		return at, fmt.Errorf("%w: the log has a batch with these sequences, but can't show it: %s", partition.ErrUnknownOutcome, err.Error())
	}
	if !isOther {
		return at, nil
	}
	s.meters.reusedSequences.Add(1)
	at, _, err = a.store(ctx, s.logs, nil)
	return at, err
}

// differsFromLog compares the batch with the records from a cursor on, as far as the log still has them.
func (a *appending) differsFromLog(ctx context.Context, s *server, at topiclog.Cursor) (bool, error) {
	select {
	case s.readers <- struct{}{}:
		defer func() { <-s.readers }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	for next := at.Offset; next < at.Offset+a.count; {
		page, err := s.logs.Fetch(ctx, a.key.Topic, a.key.Partition, topiclog.Cursor{TopicID: at.TopicID, Offset: next}, a.size, 0)
		if _, isRemoved := errors.AsType[*topiclog.LostError](err); isRemoved {
			return false, nil
		}
		if err != nil || len(page.Events) == 0 {
			return false, err
		}
		if isOther, err := a.differsFrom(ctx, s, page.Events, at.Offset); isOther || err != nil {
			return isOther, err
		}
		next = page.Next.Offset
	}
	return false, nil
}

// differsFrom takes the batch's first record to be at an offset. It ignores timestamps, which kafkajs sets again in each attempt.
func (a *appending) differsFrom(ctx context.Context, s *server, events []topiclog.Event, first uint64) (_ bool, err error) {
	records := a.records
	if a.kept != nil {
		select {
		case u := <-s.unpackers:
			defer func() { s.unpackers <- u }()
			records, err = u.recordsOf(a.kept[0].Batch)
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return slices.ContainsFunc(events, func(e topiclog.Event) bool {
		i := e.Offset - first
		return i < uint64(len(records)) && !hasContent(e, records[i])
	}), err
}

// recordsOf takes a checked batch. Its result is valid until the unpacker's next call.
func (u *unpacker) recordsOf(b kafkabatch.Batch) (_ []topiclog.Record, err error) {
	plain := b.Records()
	if b.Codec() != kafkabatch.None {
		if plain, err = u.unpack(b.Codec(), plain, nil); err != nil {
			return nil, err
		}
	}
	var s summary
	for r := kafkabatch.NewReader(plain); r.Next(); {
		s = s.with(&r)
	}
	return decodeRecords(plain, s), nil
}

func hasContent(e topiclog.Event, r topiclog.Record) bool {
	isSameHeader := func(a, b topiclog.Header) bool { return a.Key == b.Key && bytes.Equal(a.Value, b.Value) }
	return bytes.Equal(e.Key, r.Key) && bytes.Equal(e.Data, r.Data) && slices.EqualFunc(e.Headers, r.Headers, isSameHeader)
}
