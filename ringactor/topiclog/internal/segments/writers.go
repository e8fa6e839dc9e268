package segments

import (
	"context"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/writertable"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// A log that has never had a snapshot is read only if it is smaller than firstReplay, so that an upgrade doesn't stall
	// appends. Any other replay ends after maxReplay, as a sum of replayCost. What is left out counts as unseen.
	firstReplay, maxReplay = 16 << 20, 256 << 20
	// maxExport limits a table that is sent to another replica.
	maxExport = 1 << 20
)

// writers keeps a log's table of writers in step with its frames. The table is loaded when it is first needed, so
// neither a start nor an election reads anything for it.
type writers struct {
	// limit is zero until KeepWriters. A log that an app's own storage wraps keeps no table.
	limit writertable.Count
	// table describes the log up to its tail, unless it is nil.
	table *writertable.Table
	snapshots
}

func (ws *writers) report() WritersStatus {
	if ws.table == nil {
		return WritersStatus{}
	}
	status := WritersStatus{Table: ws.table, Count: ws.table.Count(), Damage: ws.damage}
	status.Unseen, status.NeedsRepair = ws.table.Unseen()
	ws.damage = nil
	return status
}

// replayCost estimates the work of reading a frame's header. The body of a large frame is passed over.
func replayCost(frameSize int) int64 { return int64(min(frameSize, largeFrame)) }

func stampOf(b *logpb.Batch) writertable.Stamp {
	return writertable.Stamp{Sequence: b.Sequence, At: b.Begin(), Events: b.Count}
}

// KeepWriters implements [Log].
func (l *log) KeepWriters(limit writertable.Count) {
	l.writers.limit = limit
	if t := l.writers.table; t != nil {
		t.SetLimit(limit)
	}
}

// LoadWriters implements [Log].
func (l *log) LoadWriters(ctx context.Context) error {
	return l.use(func() error { return l.loadWriters(ctx) })
}

func (l *log) loadWriters(ctx context.Context) error {
	ws := &l.writers
	if ws.table != nil || ws.limit == (writertable.Count{}) {
		return nil
	}
	t, err := l.readSnapshots(ctx)
	if err != nil {
		return err
	}
	if t == nil {
		t = writertable.New()
		if ws.damage == nil && l.liveBytes() > firstReplay {
			t.SkipTo(l.tail.end)
		}
	}
	if err := l.replay(ctx, t); err != nil {
		return err
	}
	ws.table = t
	return nil
}

// noteWriters adds those of some batches that were stored.
func (l *log) noteWriters(batches []*logpb.Batch) {
	ws := &l.writers
	for _, b := range batches {
		if ws.table == nil || storage.Compare(b.End(), l.tail.end) > 0 {
			return
		}
		ws.table.Add(b.Writer, stampOf(b), len(b.Events))
		ws.unsaved += replayCost(FrameSize(b))
	}
}

// rewindWriters follows a truncation.
func (l *log) rewindWriters() {
	ws := &l.writers
	if ws.table == nil {
		return
	}
	ws.table.Rewind(l.tail.end)
	for i := range ws.files {
		if storage.Compare(ws.files[i].through, l.tail.end) > 0 {
			ws.files[i].isWrong = true
		}
	}
}

// contains reports whether a position certainly belongs to the log's history. before is the last known place up to it.
func (l *log) contains(ctx context.Context, p topic.Position) (before cursor, ok bool, _ error) {
	if storage.Compare(p, l.tail.end) >= 0 {
		return l.tail, p == l.tail.end, nil
	}
	if storage.Compare(p, l.state.start.end) <= 0 {
		return l.state.start, p == l.state.start.end, nil
	}
	b, err := l.searchAfter(ctx, p)
	return b.before, b.before.end == p || b.next.epoch == p.Epoch, err
}

// rejoin takes back what a table knows of batches that the log has lost, and returns from where to replay.
func (l *log) rejoin(ctx context.Context, t *writertable.Table) (cursor, error) {
	start := l.state.start
	for storage.Compare(t.Through(), start.end) > 0 {
		epoch := t.Through().Epoch
		before, ok, err := l.contains(ctx, t.Through())
		if ok || err != nil {
			return before, err
		}
		last := t.Rewind(before.end)
		if before.end.Epoch != epoch { // the histories may have parted earlier, so the last stamp is checked next
			t.Rewind(slices.MaxFunc([]topic.Position{last, start.end}, storage.Compare))
		}
	}
	return start, nil
}

// replay brings a table up to the log's tail. It reads only headers, so a damaged event doesn't cost its stamp.
func (l *log) replay(ctx context.Context, t *writertable.Table) error {
	from, err := l.rejoin(ctx, t)
	if err != nil {
		return err
	}
	t.SetLimit(l.writers.limit)
	if err := l.replayRemoved(ctx, t); err != nil {
		return err
	}
	w := l.newWindow(l.tail.pos, minProbe)
	defer w.close()
	var cost int64
	for pos := from.pos; cost < maxReplay; {
		f, ok, err := w.next(ctx, pos, w.end)
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		t.Add(f.writer, stampOf(f.summary()), int(f.bodySize))
		cost += replayCost(f.size())
		pos = f.after().pos
		w.ahead = maxProbe
		if f.size() >= largeFrame {
			w.ahead = frameHeaderSize
		}
	}
	t.SkipTo(l.tail.end)
	l.writers.unsaved += cost
	return nil
}

// replayRemoved tells a table of the log's start. If the table ends before that, it gets the stamps of the memo.
func (l *log) replayRemoved(ctx context.Context, t *writertable.Table) error {
	memo, err := l.readMemo(ctx)
	if err != nil {
		return err
	}
	start := l.state.start.end
	since := start
	if memo.Stamps != nil {
		since = memo.Stamps.Since.Position()
	}
	t.SetStart(start, since)
	if storage.Compare(t.Through(), start) >= 0 {
		return nil
	}
	var removed []writertable.Removed
	for _, b := range slices.Backward(memo.Stamps.GetBatches()) {
		removed = append(removed, writertable.Removed{Writer: b.Writer, Stamp: stampOf(b)})
	}
	t.SkipTo(since)
	t.AddRemoved(removed, start)
	return nil
}

// Handover implements [Log].
func (l *log) Handover(ctx context.Context) (*logpb.Stamps, error) {
	stamps, err := l.Stamps(ctx)
	if err != nil {
		return nil, err
	}
	table, err := l.ExportWriters(ctx, l.state.start.end)
	if table == nil {
		return stamps, err
	}
	if stamps == nil {
		stamps = &logpb.Stamps{Since: logpb.MarkOf(l.state.start.end)}
	}
	stamps.Writers = table
	return stamps, nil
}

// ExportWriters implements [Log].
func (l *log) ExportWriters(ctx context.Context, end topic.Position) (table []byte, _ error) {
	err := l.use(func() error {
		if err := l.loadWriters(ctx); err != nil || l.writers.table == nil {
			return err
		}
		_, ok, err := l.contains(ctx, end)
		if err == nil && (ok || end.Epoch == l.tail.end.Epoch) {
			table, err = l.writers.table.Export(end, maxExport)
		}
		return err
	})
	return table, err
}

// ImportWriters implements [Log].
func (l *log) ImportWriters(ctx context.Context, table []byte) (fits bool, _ error) {
	err := l.use(func() (err error) {
		fits, err = l.importWriters(ctx, table)
		return err
	})
	return fits, err
}

func (l *log) importWriters(ctx context.Context, table []byte) (fits bool, _ error) {
	ws := &l.writers
	if err := l.loadWriters(ctx); err != nil || ws.table == nil {
		return false, err
	}
	other, _ := writertable.Decode(table) // a malformed table doesn't fit
	if other == nil {
		return false, nil
	}
	if _, ok, err := l.contains(ctx, other.Through()); !ok || err != nil {
		return false, err
	}
	if err := l.replay(ctx, other); err != nil {
		return false, err
	}
	own, _ := ws.table.Unseen()
	if theirs, _ := other.Unseen(); storage.Compare(theirs, own) < 0 {
		ws.table = other
		ws.outdate()
	}
	return true, nil
}

// GiveUpWriters implements [Log].
func (l *log) GiveUpWriters() {
	if ws := &l.writers; ws.table != nil {
		ws.table.GiveUpRepair()
		ws.outdate()
	}
}
