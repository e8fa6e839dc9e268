package archive

import (
	"context"
	"math"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
)

// Retention says what an archive keeps at one moment.
type Retention struct {
	// The events that were stored before BeforeMs have expired.
	BeforeMs int64
	// So have those that are followed by KeepBytes of archived events.
	KeepBytes int64
}

// KeepAll is the retention of a log without limits.
var KeepAll = Retention{BeforeMs: math.MinInt64, KeepBytes: math.MaxInt64}

// expiry passes over the spans of an archive from its beginning, for as long as they have expired.
type expiry struct {
	Retention
	start uint64
	// left counts the bytes after start, and passed those before it.
	left, passed int64
}

func (x *Index) newExpiry(r Retention) *expiry {
	return &expiry{Retention: r, start: x.Start, left: x.allBytes()}
}

// keeps passes over a span, unless some of its events stay.
func (e *expiry) keeps(s Span) bool {
	if s.End.Offset > e.start && s.agesFromMs() >= e.BeforeMs && e.left-s.Bytes < e.KeepBytes {
		return true
	}
	e.start = max(e.start, s.End.Offset)
	e.left -= s.Bytes
	e.passed += s.Bytes
	return false
}

// Expired returns the offset up to which whole entries have expired. It needs no bucket.
func (x *Index) Expired(r Retention) uint64 {
	e := x.newExpiry(r)
	for i := range x.Entries {
		if e.keeps(x.Entries[i].Span) {
			break
		}
	}
	return e.start
}

// Expire returns what an index gets for a retention, to the batch. A lost object expires as a whole.
func (r *Reader) Expire(ctx context.Context, keep Retention) (func(*Index), error) {
	e, oldestMs := r.Index.newExpiry(keep), int64(0)
	for extent, err := range r.Extents(ctx, e.keeps) {
		var piece logcopy.Piece
		if err == nil {
			piece, err = r.Batches(ctx, extent)
		}
		if orNothing(err) != nil {
			return nil, err
		}
		if err != nil {
			oldestMs = max(extent.agesFromMs(), 1)
			break
		}
		oldestMs = e.passBatches(piece, extent.SealedMs)
		if oldestMs != 0 {
			break
		}
	}
	return func(x *Index) {
		if x.Generation != r.Index.Generation || x.Start > e.start {
			return
		}
		dropped := r.Index.clone()
		dropped.RaiseStart(e.start)
		x.RaiseStart(e.start)
		x.DeadBytes = max(e.passed-(r.Index.allBytes()-dropped.allBytes()), 0)
		x.OldestMs = oldestMs
	}, nil
}

// passBatches returns the time from which the first batch that stays ages, or 0 if none stays.
func (e *expiry) passBatches(p logcopy.Piece, sealedMs int64) (oldestMs int64) {
	for i := range p.Batches {
		b := &p.Batches[i]
		s := Span{Bytes: logcopy.Piece{Batches: p.Batches[i : i+1]}.Bytes(), NewestMs: b.Time, SealedMs: sealedMs}
		if b.Count > 0 {
			s.End = b.End()
		}
		if e.keeps(s) {
			return max(s.agesFromMs(), 1)
		}
	}
	return 0
}
