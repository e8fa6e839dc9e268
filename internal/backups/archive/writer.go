package archive

import (
	"context"
	"encoding/binary"
	"math"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
)

// Stored format: a section is its extents and then its table, each sealed by itself. An extent has batches in the format
// of package logcopy. A table begins with the magic. That of a section then has extentFields varints for each extent, in
// the order of Writer.endExtent, and that of a page has a line for each entry.
const (
	tableMagic   = "RVARCH01"
	extentFields = 6
)

// The usual sizes.
const (
	// SectionBytes is the size at which a section ends. It is in memory while it is uploaded.
	SectionBytes = 32 << 20
	// ExtentBytes limits an extent, which is what a reader downloads at once. Only a single batch can be larger.
	ExtentBytes = 1 << 20
	// Fanout is the number of entries in a page. An index with a million sections has at most 75 entries.
	Fanout = 16
)

// Writer writes one section, and the pages that it completes. Set its fields, and call Begin, Add and Finish.
type Writer struct {
	Bucket bucket.Bucket
	Log    logcopy.Key
	Owner  string
	Key    *Key
	// NewToken returns a random number.
	NewToken func() uint64
	// SealedMs is the present time, or UnknownMs.
	SealedMs            int64
	ExtentBytes, Fanout int

	section       Object
	seal          seal
	object, table []byte
	// extent describes the batches in plain. markers has later ones without events, which wait for one that has some.
	extent  Span
	plain   []byte
	markers []logcopy.Batch
}

func (w *Writer) spanAt(p Position) Span {
	return Span{From: p, End: p, NewestMs: math.MinInt64, ProducedMs: math.MinInt64, SealedMs: w.SealedMs}
}

func (w *Writer) newObject(s Span, level int) (Object, seal, error) {
	o := Object{Span: s, Owner: w.Owner, Level: level, Key: w.Key.ID, Token: w.NewToken() | 1}
	sealed, err := w.Key.sealOf(w.Log, o.Token)
	return o, sealed, err
}

// Begin starts a section of about some bytes at a position.
func (w *Writer) Begin(from Position, bytes int64) (err error) {
	w.extent = w.spanAt(from)
	w.object = make([]byte, 0, bytes+bytes/16)
	w.table = []byte(tableMagic)
	w.section, w.seal, err = w.newObject(w.extent, 0)
	return err
}

// Bytes returns the room that the section's batches take on a disk.
func (w *Writer) Bytes() int64 { return w.section.Bytes + w.extent.Bytes }

// Add takes the next batch, with the highest time that a producer has given its records.
func (w *Writer) Add(b logcopy.Batch, producedMs int64) error {
	w.markers = append(w.markers, b)
	if b.Count == 0 {
		return nil
	}
	piece := logcopy.Piece{Batches: w.markers}
	w.markers = w.markers[:0]
	if w.extent.Bytes+piece.Bytes() > int64(w.ExtentBytes) {
		if err := w.endExtent(); err != nil {
			return err
		}
	}
	w.plain = piece.AppendTo(w.plain)
	added := Span{End: b.End(), Bytes: piece.Bytes(), NewestMs: b.Time, ProducedMs: producedMs, SealedMs: w.SealedMs}
	w.extent = w.extent.join(added)
	return nil
}

func (w *Writer) endExtent() (err error) {
	if len(w.plain) == 0 {
		return nil
	}
	e, at := w.extent, len(w.object)
	w.object, err = w.seal.appendPart(w.object, w.plain)
	if err != nil {
		return err
	}
	fields := [extentFields]uint64{
		e.End.Epoch, e.End.Offset, uint64(e.Bytes), uint64(e.NewestMs), uint64(e.ProducedMs), uint64(len(w.object) - at),
	}
	for _, n := range fields {
		w.table = binary.AppendUvarint(w.table, n)
	}
	w.section.Span = w.section.join(e)
	w.extent, w.plain = w.spanAt(e.End), w.plain[:0]
	return nil
}

// Finish uploads the section, which must have events, and returns what to pass to [Index.Add]. earlier has the entries
// of that index. Whenever Fanout of them in a row have the same level, a page takes their place, as digits carry over.
func (w *Writer) Finish(ctx context.Context, earlier []Entry) (top Entry, _ error) {
	if err := w.endExtent(); err != nil {
		return Entry{}, err
	}
	top, err := w.put(ctx, w.section, w.seal, w.object, w.table)
	for err == nil && w.completesPage(earlier, top.Object.Level) {
		first := len(earlier) - (w.Fanout - 1)
		top, err = w.putPage(ctx, slices.Concat(earlier[first:], []Entry{top}))
		earlier = earlier[:first]
	}
	return top, err
}

func (w *Writer) completesPage(earlier []Entry, level int) bool {
	first := len(earlier) - (w.Fanout - 1)
	return first >= 0 && !slices.ContainsFunc(earlier[first:], func(e Entry) bool { return e.Object.Level > level })
}

func (w *Writer) putPage(ctx context.Context, entries []Entry) (Entry, error) {
	span, table := w.spanAt(entries[0].From), []byte(tableMagic)
	span.SealedMs = math.MinInt64
	for i := range entries {
		span = span.join(entries[i].Span)
		line, _ := entries[i].MarshalText() // it never fails
		table = append(append(table, line...), '\n')
	}
	page, sealed, err := w.newObject(span, entries[len(entries)-1].Object.Level+1)
	if err != nil {
		return Entry{}, err
	}
	return w.put(ctx, page, sealed, nil, table)
}

func (w *Writer) put(ctx context.Context, o Object, sealed seal, extents, table []byte) (Entry, error) {
	data, err := sealed.appendPart(extents, table)
	if err != nil {
		return Entry{}, err
	}
	o.Size = int64(len(data))
	o.TableBytes = o.Size - int64(len(extents))
	return entryOf(o), w.Bucket.Put(ctx, o.Path(w.Log), data)
}
