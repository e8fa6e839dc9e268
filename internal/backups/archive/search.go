package archive

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
)

// orNothing drops an error about lost events. A search stops before those, and the reader that follows is told of them.
func orNothing(err error) error {
	if _, isLost := errors.AsType[*LossError](err); isLost {
		return nil
	}
	return err
}

// Seek returns the position before the first event below an offset that wasn't stored before a time, or nil if there is
// none. The epoch is 0 at the log's start.
func (r *Reader) Seek(ctx context.Context, ms int64, below uint64) (*Position, error) {
	start := r.Index.Start
	enter := func(s Span) bool { return s.End.Offset > start && s.From.Offset < below && s.NewestMs >= ms }
	for e, err := range r.Extents(ctx, enter) {
		piece := logcopy.Piece{From: e.From}
		if err == nil {
			piece, err = r.Batches(ctx, e)
		}
		i := slices.IndexFunc(piece.Batches, func(b logcopy.Batch) bool {
			return b.Count > 0 && b.Time >= ms && b.End().Offset > start
		})
		if i < 0 && err == nil {
			continue
		}
		at := logcopy.Piece{From: e.From, Batches: piece.Batches[:max(i, 0)]}.End()
		if at.Offset <= start {
			at = Position{Offset: start}
		}
		return &at, orNothing(err)
	}
	return nil, nil
}

// SkipOlder returns an offset up to which the records from another on are older than a time, by their producers' clocks.
func (r *Reader) SkipOlder(ctx context.Context, from uint64, ms int64) (uint64, error) {
	for e, err := range r.Extents(ctx, func(s Span) bool { return s.End.Offset > from && s.ProducedMs >= ms }) {
		return max(from, e.From.Offset), orNothing(err)
	}
	return max(from, r.Index.End.Offset), nil
}

// LatestProduced returns a time that some record of the log has reached, by its producer's clock. Only the extent at the
// log's start may have a higher one.
func (r *Reader) LatestProduced(ctx context.Context) (int64, error) {
	latest, start := int64(math.MinInt64), r.Index.Start
	enter := func(s Span) bool {
		hasGap := slices.ContainsFunc(r.Index.Gaps, func(g Gap) bool {
			return g.From < s.End.Offset && s.From.Offset < g.End.Offset
		})
		isWhole := s.From.Offset >= start && s.ProducedMs != UnknownMs && !hasGap
		if isWhole {
			latest = max(latest, s.ProducedMs)
		}
		return !isWhole && s.End.Offset > start && s.ProducedMs > latest
	}
	for _, err := range r.Extents(ctx, enter) {
		if orNothing(err) != nil {
			return 0, err
		}
	}
	return latest, nil
}

// Parted checks a cursor against the result of At for its offset. It returns nil if the log contains the cursor. Otherwise
// a loss was accepted, and it returns the latest position at which the log can have parted from the cursor's.
func (r *Reader) Parted(ctx context.Context, cursor Position, at logcopy.Piece) (*Position, error) {
	if cursor.Epoch == 0 || cursor.Offset <= r.Index.Start || cursor == at.From {
		return nil, nil
	}
	for i := range at.Batches {
		switch b := &at.Batches[i]; {
		case b.Epoch == cursor.Epoch || b.Offset > cursor.Offset: // a gap hides the cursor's epoch
			return nil, nil
		case b.Count > 0 && b.Epoch < cursor.Epoch:
			return &Position{Epoch: b.Epoch, Offset: cursor.Offset}, nil
		case b.Count > 0:
			return r.EpochEnd(ctx, cursor.Epoch)
		}
	}
	return nil, nil
}

// EpochEnd returns the end of the last batch whose epoch is at most some epoch, or the log's start.
func (r *Reader) EpochEnd(ctx context.Context, epoch uint64) (*Position, error) {
	start := Position{Offset: r.Index.Start}
	for e, err := range r.Extents(ctx, func(s Span) bool { return s.End.Offset > start.Offset && s.End.Epoch > epoch }) {
		piece := logcopy.Piece{From: e.From}
		if err == nil {
			piece, err = r.Batches(ctx, e)
		}
		at := piece.After(Position{Epoch: epoch, Offset: math.MaxUint64}).From
		if at.Offset <= start.Offset {
			at = start
		}
		return &at, orNothing(err)
	}
	return &r.Index.End, nil
}
