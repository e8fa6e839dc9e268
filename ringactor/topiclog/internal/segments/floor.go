package segments

import (
	"context"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// A batch has the same bytes in every copy, so a trim can't cut it. The state has a floor instead, which is the log start
// offset for readers.
//
// Say that one batch has the offsets 100 to 199. A trim up to 150 lets the files start at 100, and sets the floor to 150.
// The batch stays, and the floor with it, until a trim or the retention reaches 200.

// raiseFloor durably hides the events before an offset, unless that lies outside of the log.
func (tr *truncator) raiseFloor(ctx context.Context, offset uint64) error {
	hd := tr.head
	if offset <= max(hd.readableStart().end.Offset, hd.floor.Offset) || offset >= tr.frames.tail.end.Offset {
		return nil
	}
	if err := tr.appender.sync(ctx); err != nil {
		return err
	}
	b, err := tr.frames.searchOffset(ctx, offset)
	if err != nil {
		return err
	}
	if isVersion2, err := hd.tryUpgrade(ctx); !isVersion2 {
		return err
	}
	hd.floor = topic.Position{Offset: offset}
	if b.next.offset <= offset { // otherwise a gap hides the epoch
		hd.floor.Epoch = b.next.epoch
	}
	return hd.save(ctx)
}

// cutFloor forgets the floor once its batch has gone. After an accepted loss, other events may get its offsets.
func (s *state) cutFloor(tail cursor) {
	if s.floor.Offset <= s.readableStart().end.Offset || s.floor.Offset >= tail.end.Offset {
		s.floor = topic.Position{}
	}
}
