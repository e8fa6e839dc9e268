package compacted

import (
	"context"
	"errors"
	"fmt"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// belowFloor is the error for a reader whose next records have expired or were trimmed.
func belowFloor(offset, floor uint64) *Break {
	return &Break{From: offset, Next: floor, Why: fmt.Sprintf("the events before offset %d have been removed", floor)}
}

// RequestFloor asks the leader's cleaner to remove the records before a cursor, and returns the floor that all in-sync replicas
// have now. A leader keeps the request only in memory, so the caller repeats it until the floor has reached the cursor.
// Errors: a *[Break] if the cursor isn't in the log, and those of the stored log.
func (v *View) RequestFloor(ctx context.Context, before topic.Position) (floor uint64, _ error) {
	err := v.withBase(ctx, func(b *Base) error {
		floor = b.Floor
		// This asks for nothing new. Its answer waits for the followers, or says that the topic takes no trims.
		if err := v.requestFloor(ctx, 0); err != nil || before.Offset <= floor {
			return err
		}
		if err := v.checkIsInLog(ctx, b, before); err != nil {
			return err
		}
		return v.requestFloor(ctx, before.Offset)
	})
	return floor, err
}

// requestFloor has an effect only in the view's epoch, because an offset may stand for other records in the next.
func (v *View) requestFloor(ctx context.Context, offset uint64) error {
	_, err := v.ask(ctx, func() *logpb.Request { return &logpb.Request{Trim: &logpb.Mark{Epoch: v.cached.epoch, Offset: offset}} })
	return err
}

func (v *View) checkIsInLog(ctx context.Context, b *Base, cursor topic.Position) error {
	a, err := v.bounds(ctx)
	if err != nil {
		return err
	}
	end, err := v.visibleEnd(ctx, a.End.GetOffset())
	if err != nil {
		return err
	}
	if cursor.Offset > end {
		return &Break{From: cursor.Offset, Next: end, Why: fmt.Sprintf("the log ends at offset %d", end)}
	}
	_, err = v.next(ctx, b, Query{From: &cursor, MaxBytes: 1})
	if isGap(err) || errors.Is(err, ErrHalfBase) { // the cursor is good, whatever follows it
		return nil
	}
	return err
}
