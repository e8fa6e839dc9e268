package records

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// This file finds where a read begins and ends in each partition.

const (
	// boundsTimeout is how long one partition may hold up the others.
	boundsTimeout = 3 * time.Second
	// maxAsking is how many partitions are asked at once.
	maxAsking = 256
)

// forEach calls ask for the numbers below count, several at a time, and returns their errors.
func forEach(ctx context.Context, count int, ask func(ctx context.Context, i int) error) []error {
	faults := make([]error, count)
	slots := make(chan struct{}, maxAsking)
	var asking sync.WaitGroup
	for i := range count {
		slots <- struct{}{}
		asking.Go(func() {
			defer func() { <-slots }()
			ctx, cancel := context.WithTimeout(ctx, boundsTimeout)
			defer cancel()
			faults[i] = ask(ctx, i)
		})
	}
	asking.Wait()
	return faults
}

// begin returns the cursor for a first page. It leaves out the partitions that don't answer, unless none does.
func (s *Service) begin(ctx context.Context, t Topic, q *client.RecordQuery) (*cursor, []client.SkippedRecords, error) {
	c := &cursor{topicID: t.ID, isBackward: goesBack(q)}
	var parts []part
	if q.Partition != nil {
		parts = []part{{partition: *q.Partition}}
	} else {
		c.partitions = t.Partitions
		for number := range t.Partitions {
			parts = append(parts, part{partition: number})
		}
	}
	faults := forEach(ctx, len(parts), func(ctx context.Context, i int) error { return s.locate(ctx, t, q, &parts[i]) })
	var skipped []client.SkippedRecords
	for i, p := range parts {
		if faults[i] != nil {
			skipped = append(skipped, client.SkippedRecords{Partition: p.partition, Unavailable: true, Why: faults[i].Error()})
			continue
		}
		p.rank = unknownRank
		c.parts = append(c.parts, p)
	}
	if len(c.parts) == 0 {
		return nil, nil, faults[0]
	}
	c.total = c.remaining()
	return c, skipped, ctx.Err()
}

func goesBack(q *client.RecordQuery) bool {
	return q.From == client.FromNewest || q.From == "" && q.Offset == nil && q.Time == nil
}

func (s *Service) locate(ctx context.Context, t Topic, q *client.RecordQuery, p *part) error {
	start, end, err := s.logs.Bounds(ctx, t.Name, p.partition)
	switch {
	case err != nil:
	case q.From == client.FromEnd:
		start = end
	case q.Time != nil:
		start, err = s.logs.Seek(ctx, t.Name, p.partition, *q.Time)
	case q.Offset != nil && *q.Offset > end.Offset:
		message := fmt.Sprintf("the offset is %d, but partition %d ends at %d", *q.Offset, p.partition, end.Offset)
		err = &client.Error{Code: client.CodeInvalid, Reason: client.ReasonBeyondEnd, Message: message}
	case q.Offset != nil: // if that is before the start, the read reports what is gone
		start.Offset = *q.Offset
		start.Epoch = 0
	}
	p.from = min(start.Offset, end.Offset)
	p.to = end.Offset
	p.epoch = start.Epoch
	if goesBack(q) || p.from == p.to {
		p.epoch = end.Epoch
	}
	return err
}
