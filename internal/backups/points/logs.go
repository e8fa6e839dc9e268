package points

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
)

const (
	// MaxLogExtents limits the extents of all logs in a point, and so the size of its manifest.
	MaxLogExtents = 1 << 19
	// Each point adds an extent to a log that has grown. Once joinRun extents in a row are below smallLogExtent, they
	// are read from the cluster again and joined. Nodes can't merge the stored ones, because they can't decrypt them.
	joinRun, smallLogExtent = 32, 1 << 20
)

// Log is the log of one partition of a topic. Each extent begins where the previous one ends. The first may also
// contain batches from before the log's start.
type Log struct {
	logcopy.Log
	Extents []LogExtent `json:"extents,omitempty"`
	// StoredFrom is where the batches of the first extent begin. It is zero if that is unknown.
	StoredFrom logcopy.Position `json:"stored_from,omitzero"`
	// Next is the unfinished upload of a compacted log that was cleaned after this one was saved. It takes this one's place
	// once it is whole, because it lacks old keys until then. A restore ignores it.
	Next *Log `json:"next,omitempty"`
}

// withNext returns some logs, and their unfinished successors.
func withNext(logs []*Log) []*Log {
	all := slices.Clip(logs)
	for _, l := range logs {
		if l.Next != nil {
			all = append(all, l.Next)
		}
	}
	return all
}

// LogExtent contains whole batches, in the format of package logcopy.
type LogExtent struct {
	Extent
	End logcopy.Position `json:"end"`
	// Bytes is the room that the batches take on a disk.
	Bytes int64 `json:"bytes"`
	// Joins counts how often they were joined. Only extents with the same count are joined, so that a batch is
	// uploaded again only if its extent grows many times larger by that.
	Joins int `json:"joins,omitempty"`
}

// Range is the batches of a log that end after one position, up to another.
type Range struct {
	After, Through logcopy.Position
	// Joins is the count for the extent that will contain them.
	Joins int
}

// RangeOf returns the batches of the extent with an index.
func (l *Log) RangeOf(i int) Range {
	r := Range{After: l.Start, Through: l.Extents[i].End, Joins: l.Extents[i].Joins}
	if i > 0 {
		r.After = l.Extents[i-1].End
	}
	return r
}

// PlainBytes returns what reading the log reports to [Reader.Progress].
func (l *Log) PlainBytes() int64 { return plainBytes(storedOf(l.Extents)) }

func storedOf(extents []LogExtent) []Extent {
	stored := make([]Extent, len(extents))
	for i := range extents {
		stored[i] = extents[i].Extent
	}
	return stored
}

// countThrough returns the number of extents that don't end after a position.
func (l *Log) countThrough(p logcopy.Position) int {
	n := len(l.Extents)
	for n > 0 && p.Before(l.Extents[n-1].End) {
		n--
	}
	return n
}

func (l *Log) replace(from, to int, with ...LogExtent) {
	for _, e := range l.Extents[from:to] {
		l.Bytes -= e.Bytes
	}
	for _, e := range with {
		l.Bytes += e.Bytes
	}
	l.Extents = slices.Replace(l.Extents, from, to, with...)
	l.End = l.Start
	if n := len(l.Extents); n > 0 {
		l.End = l.Extents[n-1].End
	}
}

// Put adds an extent that begins at the log's end, or stores it in place of those with the same batches. If its object
// can't be written, call undo, and do so for later extents first.
func (l *Log) Put(after logcopy.Position, e LogExtent) (undo func()) {
	from, to := l.countThrough(after), l.countThrough(e.End)
	replaced, storedFrom := slices.Clone(l.Extents[from:to]), l.StoredFrom
	if from == 0 {
		l.StoredFrom = after
	}
	l.replace(from, to, e)
	return func() {
		i := slices.Index(l.Extents, e)
		if i < 0 { // it was trimmed meanwhile
			return
		}
		if i == 0 {
			l.StoredFrom = storedFrom
		}
		l.replace(i, i+1, slices.DeleteFunc(replaced, func(old LogExtent) bool { return !l.Start.Before(old.End) })...)
	}
}

// Reset forgets all extents, and lets the log start at any position.
func (l *Log) Reset(start logcopy.Position) {
	l.Start = start
	l.Floor = 0
	l.replace(0, len(l.Extents))
}

// Trim forgets the extents before a position, which must belong to the saved history.
func (l *Log) Trim(start logcopy.Position) {
	if l.Start.Before(start) {
		n := l.countThrough(start)
		if n > 0 {
			l.StoredFrom = l.Extents[n-1].End
		}
		l.Start = start
		l.replace(0, n)
	}
}

// TrimExtents forgets only the extents that end up to a position, so that may belong to another history.
func (l *Log) TrimExtents(start logcopy.Position) {
	if n := l.countThrough(start); n > 0 {
		l.Trim(l.Extents[n-1].End)
	}
}

// Truncate keeps only the first n extents.
func (l *Log) Truncate(n int) { l.replace(n, len(l.Extents)) }

// Joinable returns the ranges that should each become one extent. It leaves the newest extent alone, which has usually
// just been uploaded. If a point has very many logs, they are joined sooner.
func (l *Log) Joinable(logsInPoint int) (ranges []Range) {
	least := min(joinRun, max(MaxLogExtents/4/logsInPoint, 2))
	older := l.Extents[:max(len(l.Extents)-1, 0)]
	for first := 0; first < len(older); {
		end := first
		for end < len(older) && older[end].Plain < smallLogExtent && older[end].Joins == older[first].Joins {
			end++
		}
		if end-first >= least {
			ranges = append(ranges, l.joinsOf(first, end)...)
		}
		first = max(end, first+1)
	}
	return ranges
}

// joinsOf divides a run of extents into ranges of about ExtentBytes.
func (l *Log) joinsOf(next, end int) (ranges []Range) {
	for next+1 < end {
		r := l.RangeOf(next)
		r.Joins++
		for size := int64(0); next < end && size < ExtentBytes; next++ {
			size += l.Extents[next].Plain
			r.Through = l.Extents[next].End
		}
		ranges = append(ranges, r)
	}
	return ranges
}

func checkLogs(logs []*Log) error {
	seen := map[logcopy.Key]bool{}
	for _, l := range logs {
		if l == nil || seen[l.Key] {
			return errors.New("a log is null, or appears twice")
		}
		seen[l.Key] = true
		if l.Next != nil && (l.Next.Key != l.Key || l.Next.Next != nil) {
			return fmt.Errorf("%v has a successor that doesn't fit", l.Key)
		}
	}
	for _, l := range withNext(logs) {
		if err := l.Check(); err != nil {
			return err
		}
		at := l.Start
		for _, e := range l.Extents {
			if !at.Before(e.End) || e.Bytes <= 0 {
				return fmt.Errorf("%v has an extent of %d bytes from %+v to %+v", l.Key, e.Bytes, at, e.End)
			}
			at = e.End
		}
		if at != l.End {
			return fmt.Errorf("%v ends at %+v, but its extents at %+v", l.Key, l.End, at)
		}
	}
	return nil
}

// LogLossError says which events a missing or damaged object costs.
type LogLossError struct {
	// From is the offset of the first, and To the offset after the last.
	From, To uint64
	Cause    error
}

func (e *LogLossError) Error() string {
	return fmt.Sprintf("the events from offset %d up to %d are lost: %v", e.From, e.To, e.Cause)
}

func (e *LogLossError) Unwrap() error { return e.Cause }

func (l *Log) lossAt(i int, cause error) *LogLossError {
	r := l.RangeOf(i)
	return &LogLossError{From: r.After.Offset, To: r.Through.Offset, Cause: cause}
}

// Pieces yields the batches of a log from its start on. It ends with a *[LogLossError] at an extent that is lost, unless
// onLoss is set. That then gets the error, and the log goes on after a gap.
func (r *Reader) Pieces(ctx context.Context, l *Log, onLoss func(*LogLossError)) iter.Seq2[logcopy.Piece, error] {
	return func(yield func(logcopy.Piece, error) bool) {
		extents := cursor{ctx: ctx, reader: r, left: storedOf(l.Extents)}
		at, gap := l.Start, int64(0)
		for i, e := range l.Extents {
			piece, err := nextPiece(&extents, l.RangeOf(i))
			switch {
			case IsLoss(err) && onLoss != nil:
				onLoss(l.lossAt(i, err))
				gap += e.Bytes
				continue
			case IsLoss(err):
				err = l.lossAt(i, err)
			case err == nil:
				piece.From = at
				piece.Batches[0].Skip += gap
			}
			if !yield(piece, err) || err != nil {
				return
			}
			at, gap = e.End, 0
		}
	}
}

func nextPiece(extents *cursor, r Range) (logcopy.Piece, error) {
	data, err := extents.next()
	if err != nil {
		return logcopy.Piece{}, err
	}
	batches, err := logcopy.DecodeBatches(data)
	piece := logcopy.Piece{From: r.After, Batches: batches}.After(r.After)
	if piece.From != r.After && len(piece.Batches) > 0 && piece.Batches[0].Offset == r.After.Offset {
		piece.Batches[0].Skip = 0 // the log was trimmed up to the end of this gap
	}
	piece.From = r.After
	if err == nil {
		err = piece.Check()
	}
	if err == nil && piece.End() != r.Through {
		err = fmt.Errorf("an extent ends at %+v instead of %+v", piece.End(), r.Through)
	}
	if err != nil {
		return logcopy.Piece{}, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return piece, nil
}
