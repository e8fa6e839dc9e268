package kafka

import (
	"context"
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// Kafka limits a batch after its compression, and a log before it. So a batch that is too large for one append becomes several.
//
// That isn't done for idempotent producers. A log remembers the last eight appends of a writer, which covers a client's
// five open batches, but not their parts. After a failover the log couldn't tell whether a repeat was stored.

const (
	// maxLargeBytes limits the records of such a batch without compression.
	maxLargeBytes = 16 << 20
	// partCost is the memory that a part may take while it is being appended, unless it has only one record.
	partCost = 8 << 20
)

// A part is some consecutive records of a large batch.
type part struct {
	plain []byte
	summary
}

// takeLarge checks the whole batch before any of it is stored.
func (in *intake) takeLarge() error {
	const cost = callCost + maxLargeBytes + maxLargeBytes/4 + partCost
	if err := in.awaitMemory(cost); err != nil {
		return err
	}
	a := in.append
	buffer := newBuffer(maxLargeBytes + 1)[:maxLargeBytes+1]
	a.buffers = [][]byte{buffer}
	return in.withPlain(buffer, func(plain []byte, _ *unpacker) error {
		whole, err := checkRecords(in.header, plain, in.topic)
		if err != nil {
			return err
		}
		if len(plain) <= partCost { // the usual case, in which the large buffer can go at once
			plain = append(newBuffer(len(plain)), plain...)
			a.buffers[0] = plain
			recycle(buffer)
		}
		a.parts, err = splitRecords(plain, whole)
		a.recordCount = whole.count
		needed := 0
		for _, p := range a.parts {
			needed = max(needed, p.decodingCost())
		}
		needed += callCost + cap(a.buffers[0])
		in.batches.adjust(needed - a.cost)
		a.cost = needed
		return err
	})
}

// splitRecords takes what checkRecords has accepted.
func splitRecords(plain []byte, whole summary) (parts []part, _ error) {
	empty := summary{firstTime: whole.firstTime, dropsTimes: whole.dropsTimes}
	present, size := empty, 0
	for r := kafkabatch.NewReader(plain); r.Next(); {
		grown := present.with(&r)
		if size > 0 && (grown.eventBytes > maxPlainBytes || grown.count > storage.MaxEvents || grown.decodingCost() > partCost) {
			parts = append(parts, part{plain[:size], present})
			plain = plain[size:]
			grown = empty.with(&r)
		}
		if grown.eventBytes > maxPlainBytes {
			return nil, errBatchTooLarge
		}
		present = grown
		size = len(plain) - len(r.Rest())
	}
	return append(parts, part{plain, present}), nil
}

// appendParts stores one part after the other, and returns the cursor before the first.
func (a *appending) appendParts(ctx context.Context, logs *topiclog.Client) (first topiclog.Cursor, _ error) {
	stored := uint64(0)
	for i, p := range a.parts {
		at, err := logs.AppendRecords(ctx, a.key.Topic, a.key.Partition, nil, decodeRecords(p.plain, p.summary)...)
		switch {
		case i == 0:
			first = at
		case err != nil: // a refusal would tell the client that nothing was stored
			err = fmt.Errorf("%w: the first %d records are stored, and then: %s", partition.ErrUnknownOutcome, stored, err.Error())
		case at.TopicID != first.TopicID:
			err = fmt.Errorf("%w: the topic was replaced after the first %d records", partition.ErrUnknownOutcome, stored)
		case at.Offset != first.Offset+stored:
			a.isScattered = true
		}
		if err != nil {
			return first, err
		}
		stored += uint64(p.count)
	}
	return first, nil
}
