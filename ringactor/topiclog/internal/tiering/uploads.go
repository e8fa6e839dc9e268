package tiering

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// A section is small if smallParts of them make a full one. A log uploads at most one of those in smallPause, however
// low its local limits are, because each costs a request.
const (
	smallParts = 32
	smallPause = 10 * time.Second
)

var errUndecided = errors.New("its next records belong to a transaction that is open or lost")

// needsUpload reports whether a section is full, or the disks want to drop events that the archive lacks.
func (a *archiver) needsUpload(p *tiered, x *archive.Index) bool {
	return p.Limits.IsTiered() && (p.PendingBytes >= a.SectionBytes() || p.Surplus > max(x.End.Offset, x.Start))
}

// nextUpload returns nil if no section is due.
func (a *archiver) nextUpload(p *tiered, x *archive.Index, state *archive.State) work {
	d, low := a.destination(), lowered.Of(a.system)
	if !a.needsUpload(p, x) || !x.IsConnected(state.Owner, p.Disks) || state.WhyNoUploads(d) != "" {
		return nil
	}
	if p.PendingBytes < a.SectionBytes()/smallParts {
		if !a.hasPassed(p.smallAt, smallPause) {
			return nil
		}
		p.smallAt = a.env.Boot()
	}
	if a.logs == nil {
		a.logs = a.setup.Load().connect()
	}
	env := a.env
	u := &upload{Node: a.Node, logs: a.logs, replica: p.Replica, index: x, marker: state.Marker, meters: &a.meters}
	u.writer = archive.Writer{
		Bucket:      d.Sections,
		Log:         p.Log,
		Owner:       state.Owner,
		Key:         a.Keys().Find(state.Key),
		NewToken:    func() uint64 { id := env.NewID(); return binary.LittleEndian.Uint64(id[:]) },
		ExtentBytes: low.Int(lowered.ArchiveExtentBytes, archive.ExtentBytes),
		Fanout:      low.Int(lowered.ArchiveFanout, archive.Fanout),
	}
	u.nowMs = a.nowMs
	return u.run
}

// upload adds one section to an archive.
type upload struct {
	*Node
	logs    Logs
	replica Replica
	index   *archive.Index
	marker  uint64
	writer  archive.Writer
	nowMs   func() int64
	meters  *archiverMeters
}

func (u *upload) run(ctx context.Context) error {
	w, before := &u.writer, u.index
	if w.Key == nil {
		return errors.New("the metadata lacks the archive's key")
	}
	if err := archive.CheckMarker(ctx, w.Bucket, w.Owner, u.marker); err != nil {
		return err
	}
	if err := u.fill(ctx); err != nil {
		return err
	}
	// If a directory was unmounted meanwhile, the index would list objects that are elsewhere. A page that is lost together
	// with its last section even hides released sections, because a listing can't find the chain that ends there.
	w.Bucket = archive.Marked(w.Bucket, w.Owner, u.marker)
	top, err := w.Finish(ctx, before.Entries)
	if err != nil {
		return err
	}
	u.meters.sections.Add(1)
	u.meters.uploaded.Add(uint64(w.Bytes()))
	return u.edit(u.replica, func(x *archive.Index) error {
		if x.End != before.End || x.Generation != before.Generation {
			return archive.ErrChanged
		}
		x.Add(top, w.Bytes())
		return nil
	})(ctx)
}

// fill gives the writer the batches that follow the index, up to the stable end.
func (u *upload) fill(ctx context.Context) error {
	w, log, end := &u.writer, u.replica.Log, u.index.End
	stable, err := u.logs.StableEnd(ctx, log)
	if err != nil {
		return err
	}
	live, err := u.logs.Describe(ctx, log)
	if err != nil {
		return err
	}
	w.SealedMs = u.nowMs() // not before any batch up to that end was stored
	if err := w.Begin(end, min(u.replica.PendingBytes, u.SectionBytes())); err != nil {
		return err
	}
	hasRecords := logsettings.HasRecordsHex(log.TopicID)
	for at := end; at.Before(live.End) && at.Offset < stable && w.Bytes() < u.SectionBytes(); {
		piece, err := u.logs.Read(ctx, log, at, live.End)
		if err != nil {
			return err
		}
		if at.Before(piece.From) { // the log's start has moved
			return archive.ErrChanged
		}
		// The piece begins at the log's start if a gap that was accepted on the disks hides the position.
		fresh := piece.After(end)
		at = piece.End()
		if err := (logcopy.Piece{From: end, Batches: fresh.Batches}).Check(); err != nil {
			return fmt.Errorf("the log doesn't continue its archive: %w", err)
		}
		for i := 0; i < len(fresh.Batches) && fresh.Batches[i].End().Offset <= stable && w.Bytes() < u.SectionBytes(); i++ {
			b, producedMs := fresh.Batches[i], int64(0)
			if hasRecords && b.Count > 0 {
				producedMs = Packed(&b).Latest()
			}
			if err := w.Add(b, producedMs); err != nil {
				return err
			}
			end = b.End()
		}
	}
	if w.Bytes() == 0 {
		return errUndecided
	}
	return nil
}

// Packed returns a batch of a backup as replicas send it.
func Packed(b *logcopy.Batch) *logpb.Batch {
	return &logpb.Batch{
		Epoch: b.Epoch, Offset: b.Offset, Time: b.Time, Writer: b.Writer, Sequence: b.Sequence,
		Count: b.Count, Events: b.Events, Compressed: b.Compressed,
	}
}
