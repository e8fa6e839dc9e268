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
	options *options
	files   *logFiles
	head    *head
	frames  *frameList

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

func (ws *writers) setLimit(limit writertable.Count) {
	ws.limit = limit
	if ws.table != nil {
		ws.table.SetLimit(limit)
	}
}

// load does nothing if the table is loaded, or isn't kept.
func (ws *writers) load(ctx context.Context) error {
	if ws.table != nil || ws.limit == (writertable.Count{}) {
		return nil
	}
	t, err := ws.readSnapshots(ctx)
	if err != nil {
		return err
	}
	if t == nil {
		t = writertable.New()
		if ws.damage == nil && ws.frames.liveBytes() > firstReplay {
			t.SkipTo(ws.frames.tail.end)
		}
	}
	if err := ws.replay(ctx, t); err != nil {
		return err
	}
	ws.table = t
	return nil
}

// note adds those of some batches that were stored.
func (ws *writers) note(batches []*logpb.Batch) {
	for _, b := range batches {
		if ws.table == nil || storage.Compare(b.End(), ws.frames.tail.end) > 0 {
			return
		}
		ws.table.Add(b.Writer, stampOf(b), len(b.Events))
		ws.unsaved += replayCost(FrameSize(b))
	}
}

// rewind follows a truncation.
func (ws *writers) rewind() {
	if ws.table == nil {
		return
	}
	ws.table.Rewind(ws.frames.tail.end)
	for i := range ws.pair {
		if storage.Compare(ws.pair[i].through, ws.frames.tail.end) > 0 {
			ws.pair[i].isWrong = true
		}
	}
}

// onTrimmed follows the removal of frames from the log's start.
func (ws *writers) onTrimmed(ctx context.Context) error {
	if ws.table == nil {
		return nil
	}
	return ws.replayRemoved(ctx, ws.table)
}

// forget gives up the table with its snapshots.
func (ws *writers) forget(ctx context.Context) error {
	if err := ws.removeSnapshots(ctx, func(snapshotFile) bool { return true }); err != nil {
		return err
	}
	ws.table = nil
	ws.snapshots = snapshots{}
	return nil
}

// rejoin takes back what a table knows of batches that the log has lost, and returns from where to replay.
func (ws *writers) rejoin(ctx context.Context, t *writertable.Table) (cursor, error) {
	start := ws.head.start
	for storage.Compare(t.Through(), start.end) > 0 {
		epoch := t.Through().Epoch
		before, ok, err := ws.frames.contains(ctx, t.Through())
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
func (ws *writers) replay(ctx context.Context, t *writertable.Table) error {
	from, err := ws.rejoin(ctx, t)
	if err != nil {
		return err
	}
	t.SetLimit(ws.limit)
	if err := ws.replayRemoved(ctx, t); err != nil {
		return err
	}
	w := ws.frames.newWindow(ws.frames.tail.pos, minProbe)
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
	t.SkipTo(ws.frames.tail.end)
	ws.unsaved += cost
	return nil
}

// replayRemoved tells a table of the log's start. If the table ends before that, it gets the stamps of the memo.
func (ws *writers) replayRemoved(ctx context.Context, t *writertable.Table) error {
	memo, err := ws.head.readMemo(ctx)
	if err != nil {
		return err
	}
	start := ws.head.start.end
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

// export returns the table for a copy with the given end, or nil if that copy may have another history.
func (ws *writers) export(ctx context.Context, end topic.Position) ([]byte, error) {
	if err := ws.load(ctx); err != nil || ws.table == nil {
		return nil, err
	}
	_, ok, err := ws.frames.contains(ctx, end)
	if err != nil || !ok && end.Epoch != ws.frames.tail.end.Epoch {
		return nil, err
	}
	return ws.table.Export(end, maxExport)
}

// adopt takes over another copy's table if that has missed less, and reports whether it fits the log.
func (ws *writers) adopt(ctx context.Context, table []byte) (fits bool, _ error) {
	if err := ws.load(ctx); err != nil || ws.table == nil {
		return false, err
	}
	other, _ := writertable.Decode(table) // a malformed table doesn't fit
	if other == nil {
		return false, nil
	}
	if _, ok, err := ws.frames.contains(ctx, other.Through()); !ok || err != nil {
		return false, err
	}
	if err := ws.replay(ctx, other); err != nil {
		return false, err
	}
	own, _ := ws.table.Unseen()
	if theirs, _ := other.Unseen(); storage.Compare(theirs, own) < 0 {
		ws.table = other
		ws.outdate()
	}
	return true, nil
}

// giveUpRepair records that no other copy has a better table.
func (ws *writers) giveUpRepair() {
	if ws.table != nil {
		ws.table.GiveUpRepair()
		ws.outdate()
	}
}
