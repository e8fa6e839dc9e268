package compacted

import (
	"context"
	"fmt"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// Append stores a hidden event in the epoch that the view has last seen, and returns its offset. end is a recent stored end.
func (v *View) Append(ctx context.Context, h *Hidden, end uint64) (offset uint64, err error) {
	h.At = end
	if h.Visible, err = v.visibleEnd(ctx, end); err != nil {
		return 0, err
	}
	return v.append(ctx, h)
}

func (v *View) append(ctx context.Context, h *Hidden) (uint64, error) {
	h.Epoch = v.cached.epoch
	offset, err := v.stored.Append(ctx, h.Encode())
	if err == nil {
		v.cached.learnHidden(h, offset)
	}
	return offset, err
}

// Summary describes a base as it was read from the log.
type Summary struct {
	Horizon uint64
	// Records counts the survivors, and Bytes is the stored size of their carriers.
	Records uint64
	Bytes   int64
	// ClosedMs is a time by which the log had been trimmed to the base, or 0 if it has no closing.
	ClosedMs int64
	// Extension comes from the opening.
	Extension

	// The carriers follow each other without a hole up to covered, and their last record ends at recordsEnd.
	covered, recordsEnd uint64
}

// IsWhole reports whether all carriers were found.
func (s *Summary) IsWhole() bool { return s.covered == s.Horizon }

func (s *Summary) add(h *Hidden, batch *logpb.Batch, visit func([]Record) error) error {
	switch {
	case h.Horizon != s.Horizon:
	case h.Checkpoint != nil: // its own time is later than the trim
	case h.Kind == Closing:
		s.ClosedMs = max(s.ClosedMs, batch.Time)
	case h.Kind == Carrier:
		records, err := h.Records()
		if err == nil && visit != nil {
			err = visit(records)
		}
		if err != nil {
			return err
		}
		if h.From == s.covered {
			s.covered = h.Reach.Offset
		}
		if len(records) > 0 {
			s.recordsEnd = records[len(records)-1].Offset + 1
		}
		s.Records += h.Count
		s.Bytes += int64(len(batch.Events))
	}
	return nil
}

// Survey reads the stored events from a horizon up to an end. It describes the base with that horizon, and the last
// whole base that begins later. Without one, later is the zero value. visitLater may be nil, and otherwise gets the
// records of each carrier of all later bases.
func (v *View) Survey(ctx context.Context, horizon, end uint64, visitLater func([]Record) error) (first, later Summary, _ error) {
	var latest Summary
	first.Horizon = horizon
	for at := horizon; at < end; {
		c, err := v.readHidden(ctx, at, storage.MaxBytes)
		if gap := gapIn(err); gap != nil {
			at = gap.Next
			continue
		}
		if err != nil || len(c.Batches) == 0 {
			return first, later, err
		}
		for i, batch := range c.Batches {
			at = batch.End().Offset
			switch h := c.hidden[i]; {
			case h == nil:
			case h.Kind == Opening:
				latest = Summary{Horizon: batch.Offset, Extension: h.Extension}
				if batch.Offset == horizon {
					first.Extension = h.Extension
				}
			case h.Horizon == horizon:
				err = first.add(h, batch, nil)
			default:
				err = latest.add(h, batch, visitLater)
				if latest.IsWhole() {
					later = latest
				}
			}
			if err != nil {
				return first, later, err
			}
		}
	}
	return first, later, nil
}

// TrimTo makes a base the one that counts. Only the leader from which it was read may do that, because an accepted loss
// can have cost the next leader some of its carriers.
func (v *View) TrimTo(ctx context.Context, s Summary) error {
	if !s.IsWhole() {
		return fmt.Errorf("the new copy of its records can't be read from offset %d on", s.covered)
	}
	a, err := v.stored.Ask(ctx, func() *logpb.Request {
		return &logpb.Request{Trim: &logpb.Mark{Offset: s.Horizon}, CleanerEpoch: v.cached.epoch}
	})
	if err == nil && a.Start.GetOffset() != s.Horizon {
		err = fmt.Errorf("the log can't be trimmed to offset %d", s.Horizon)
	}
	return err
}

// Close notes in the log that it has been trimmed to a base.
func (v *View) Close(ctx context.Context, s Summary) error {
	bounds, err := v.Bounds(ctx)
	if err != nil {
		return err
	}
	h := &Hidden{Kind: Closing, Horizon: s.Horizon, At: bounds.StoredEnd, Visible: bounds.End.Offset}
	if h.Visible <= s.Horizon { // if the last records were lost, readers would otherwise never reach the end
		h.Visible = max(s.recordsEnd, s.Floor)
	}
	_, err = v.append(ctx, h)
	return err
}
