package archive

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
)

// LossError says that the bucket has answered, and lacks some events. A destination that isn't mounted looks the same,
// so only its marker makes that a fact.
type LossError struct {
	Span
	// Owner is the cluster that wrote the object, or "" if no object is known for the events.
	Owner string
	Cause error
}

func (e *LossError) Error() string {
	return fmt.Sprintf("the archive lacks the events from offset %d up to %d: %v", e.From.Offset, e.End.Offset, e.Cause)
}

// Gap returns the events that are lost.
func (e *LossError) Gap() Gap { return Gap{From: e.From.Offset, End: e.End} }

var (
	errMissing   = errors.New("their object is missing, or in an archive class")
	errDamaged   = errors.New("their object is damaged")
	errNoSection = errors.New("no section has them")
	// ErrNotArchived is for an offset after the end of an index. The index may lag, or not be connected yet.
	ErrNotArchived = errors.New("the index of its archive doesn't reach the offset yet")
)

func isMissing(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// IsLoss reports whether the error of a part says that its object is missing or damaged.
func IsLoss(err error) bool { return errors.Is(err, errMissing) || errors.Is(err, errDamaged) }

// orLoss turns the error about an object into a *LossError, if it is one.
func orLoss(err error, s Span, o *Object) error {
	switch {
	case !IsLoss(err):
		return err
	case o.Token == 0:
		return &LossError{Span: s, Cause: errNoSection}
	}
	return &LossError{Span: s, Owner: o.Owner, Cause: err}
}

// Part is a table or an extent, which one request gets. Parts never change.
type Part struct {
	ID PartID
	// Bytes is about the memory that the result of Load takes.
	Bytes int64
	Load  func(context.Context) (any, error)
}

// PartID names a part.
type PartID struct {
	Log        logcopy.Key
	Token, End uint64 // of its object
	Offset     int64  // -1 for a table
}

// Reader reads the archive of one log as an index describes it. It keeps no state.
type Reader struct {
	Bucket bucket.Bucket
	Log    logcopy.Key
	Index  *Index
	Keys   func() Keyring
	// Cache returns the result of a part's Load, or any error. It may be nil.
	Cache func(context.Context, Part) (any, error)
}

func (r *Reader) load(ctx context.Context, p Part) (any, error) {
	if r.Cache != nil {
		return r.Cache(ctx, p)
	}
	return p.Load(ctx)
}

// download returns a part of an object, decrypted.
func (r *Reader) download(ctx context.Context, o *Object, offset, length int64) ([]byte, error) {
	key := r.Keys().Find(o.Key)
	if key == nil {
		return nil, fmt.Errorf("this cluster lacks the key %x of the archive", o.Key)
	}
	sealed, err := key.sealOf(r.Log, o.Token)
	if err != nil {
		return nil, err
	}
	data, err := r.Bucket.Get(ctx, o.Path(r.Log), offset, length)
	switch {
	case isMissing(err):
		return nil, errMissing
	case err != nil:
		return nil, err
	}
	plain, err := sealed.open(data, offset)
	if err != nil {
		return nil, errDamaged
	}
	return plain, nil
}

func (r *Reader) downloadTable(ctx context.Context, o *Object) ([]byte, error) {
	table, err := r.download(ctx, o, o.Size-o.TableBytes, o.TableBytes)
	rows, isTable := bytes.CutPrefix(table, []byte(tableMagic))
	if err == nil && !isTable {
		err = errDamaged
	}
	return rows, err
}

func (r *Reader) tableOf(o *Object, load func(context.Context) (any, error)) Part {
	return Part{ID: PartID{r.Log, o.Token, o.End.Offset, -1}, Bytes: 8 * o.TableBytes, Load: load}
}

// Entries yields the entries of the tree in order, each page before what it lists. It leaves out those for which enter
// returns false. If a page can't be read, it yields that again with the error, and goes on after it.
func (r *Reader) Entries(ctx context.Context, enter func(Span) bool) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) { r.walk(ctx, r.Index.Entries, r.Index.End, enter, yield) }
}

func (r *Reader) walk(
	ctx context.Context, entries []Entry, end Position, enter func(Span) bool, yield func(Entry, error) bool,
) (goesOn bool) {
	for i := 0; i < len(entries) && entries[i].From.Offset < end.Offset; i++ {
		e := entries[i]
		e.cutAt(end)
		if !enter(e.Span) {
			continue
		}
		if !yield(e, nil) {
			return false
		}
		if e.isSection() {
			continue
		}
		listed, err := r.entriesOf(ctx, e.Object)
		if err != nil && !yield(e, orLoss(err, e.Span, &e.Object)) || !r.walk(ctx, listed, e.End, enter, yield) {
			return false
		}
	}
	return true
}

func (r *Reader) entriesOf(ctx context.Context, page Object) ([]Entry, error) {
	loaded, err := r.load(ctx, r.tableOf(&page, func(ctx context.Context) (any, error) {
		rows, err := []byte(nil), errMissing
		if page.Token != 0 {
			rows, err = r.downloadTable(ctx, &page)
		}
		if IsLoss(err) {
			return r.relistPage(ctx, page.Span)
		}
		if err != nil {
			return nil, err
		}
		return decodePage(rows, page.Level)
	}))
	entries, _ := loaded.([]Entry)
	return entries, err
}

func decodePage(rows []byte, level int) (entries []Entry, _ error) {
	for line := range bytes.Lines(rows) {
		var e Entry
		if e.UnmarshalText(bytes.TrimSuffix(line, []byte("\n"))) != nil || e.Object.Level >= level {
			return nil, errDamaged
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// Extent is a part of a section that has whole batches.
type Extent struct {
	Span
	section *Object
	// whole is its span before any cut.
	whole          Span
	offset, length int64
}

// Extents is Entries for the extents of the sections. With an error it yields the span that it can't look into.
func (r *Reader) Extents(ctx context.Context, enter func(Span) bool) iter.Seq2[Extent, error] {
	return func(yield func(Extent, error) bool) {
		for entry, err := range r.Entries(ctx, enter) {
			var extents []Extent
			if err == nil && entry.isSection() {
				extents, err = r.extentsOf(ctx, entry.Object)
				err = orLoss(err, entry.Span, &entry.Object)
			}
			if err != nil && !yield(Extent{Span: entry.Span}, err) {
				return
			}
			for i := 0; i < len(extents) && extents[i].From.Offset < entry.End.Offset; i++ {
				e := extents[i]
				e.cutAt(entry.End)
				if enter(e.Span) && !yield(e, nil) {
					return
				}
			}
		}
	}
}

func (r *Reader) extentsOf(ctx context.Context, section Object) ([]Extent, error) {
	loaded, err := r.load(ctx, r.tableOf(&section, func(ctx context.Context) (any, error) {
		rows, err := r.downloadTable(ctx, &section)
		if err != nil {
			return nil, err
		}
		return decodeExtents(rows, &section)
	}))
	extents, _ := loaded.([]Extent)
	return extents, err
}

func decodeExtents(rows []byte, section *Object) (extents []Extent, _ error) {
	at, offset := section.From, int64(0)
	for len(rows) > 0 {
		var f [extentFields]uint64
		for i := range f {
			n, size := binary.Uvarint(rows)
			if size <= 0 {
				return nil, errDamaged
			}
			f[i], rows = n, rows[size:]
		}
		s := Span{From: at, End: Position{Epoch: f[0], Offset: f[1]}, Bytes: int64(f[2]), SealedMs: section.SealedMs}
		s.NewestMs, s.ProducedMs = int64(f[3]), int64(f[4])
		if s.End.Offset <= at.Offset || max(f[2], f[5]) > maxPart {
			return nil, errDamaged
		}
		extents = append(extents, Extent{Span: s, section: section, whole: s, offset: offset, length: int64(f[5])})
		at, offset = s.End, offset+int64(f[5])
	}
	if at != section.End || offset != section.Size-section.TableBytes {
		return nil, errDamaged
	}
	return extents, nil
}

// PartOf returns the part with the batches of an extent.
func (r *Reader) PartOf(e Extent) Part {
	load := func(ctx context.Context) (any, error) {
		plain, err := r.download(ctx, e.section, e.offset, e.length)
		if err != nil {
			return nil, err
		}
		batches, err := logcopy.DecodeBatches(plain)
		piece := logcopy.Piece{From: e.whole.From, Batches: batches}
		if err != nil || piece.Check() != nil || piece.End() != e.whole.End {
			return nil, errDamaged
		}
		return batches, nil
	}
	return Part{ID: PartID{r.Log, e.section.Token, e.section.End.Offset, e.offset}, Bytes: e.whole.Bytes, Load: load}
}

// Batches returns an extent's batches. The caller must not change them.
func (r *Reader) Batches(ctx context.Context, e Extent) (logcopy.Piece, error) {
	loaded, err := r.load(ctx, r.PartOf(e))
	batches, _ := loaded.([]logcopy.Batch)
	for len(batches) > 0 && isBeyond(&batches[len(batches)-1], e.End) {
		batches = batches[:len(batches)-1]
	}
	return logcopy.Piece{From: e.From, Batches: slices.Clip(batches)}, orLoss(err, e.Span, e.section)
}

func isBeyond(b *logcopy.Batch, end Position) bool {
	return b.Count == 0 || b.End().Offset > end.Offset
}

// After returns a function for Entries and Extents that leaves out what ends up to an offset.
func After(offset uint64) func(Span) bool {
	return func(s Span) bool { return s.End.Offset > offset }
}

// At returns some batches that begin after the last event before an offset. The first of them with events has that
// offset, or follows a gap that was accepted on the disks. Errors: a *[LossError], [ErrNotArchived], and the bucket's.
func (r *Reader) At(ctx context.Context, offset uint64) (logcopy.Piece, error) {
	if offset >= r.Index.End.Offset {
		return logcopy.Piece{}, ErrNotArchived
	}
	hole := Span{From: Position{Offset: offset}, End: r.Index.End}
	for e, err := range r.Extents(ctx, After(offset)) {
		if e.From.Offset > offset {
			hole.End = e.From
			break
		}
		if err != nil {
			return logcopy.Piece{}, err
		}
		piece, err := r.Batches(ctx, e)
		if err != nil || piece.End().Offset > offset {
			return fromOffset(piece, offset), err
		}
	}
	return logcopy.Piece{}, &LossError{Span: hole, Cause: errNoSection}
}

func fromOffset(p logcopy.Piece, offset uint64) logcopy.Piece {
	rest := p
	for i := 0; i < len(p.Batches) && p.Batches[i].End().Offset <= offset; i++ {
		if p.Batches[i].Count > 0 {
			rest = logcopy.Piece{From: p.Batches[i].End(), Batches: p.Batches[i+1:]}
		}
	}
	return rest
}
