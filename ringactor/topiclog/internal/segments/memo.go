package segments

import (
	"context"
	"hash/crc32"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/writertable"
)

// The memo has what a log of version 2 remembers beside its frames: its gaps, and the stamps of removed batches. It lies in
// the state file, and the state says where. So it changes in one step with the log's start. A log works without it.

const (
	// maxWriters is for how many of the most recent writers the memo keeps stamps. With those, removing batches doesn't
	// shorten the window in which a leader finds a repeat.
	maxWriters = 1024

	maxMemo = 2 << 20
)

// readMemo returns an empty memo if there is none, or if it is damaged. Without stamps, a memo says nothing about the
// batches before the log's start, so a table of writers that relies on it counts them as unseen.
func (hd *head) readMemo(ctx context.Context) (*logpb.Memo, error) {
	memo, where := &logpb.Memo{}, hd.memo
	if where.size == 0 {
		return memo, nil
	}
	data := make([]byte, where.size)
	_, err := hd.files.readFile(ctx, hd.files.stateName(), where.at, data)
	if err != nil || crc32.Checksum(data, castagnoli) != where.sum || memo.UnmarshalVT(data) != nil {
		return &logpb.Memo{}, unlessMissing(err)
	}
	return memo, nil
}

// writeMemo stores a memo without overwriting the present one, which stays valid until the caller saves the state. If the
// present memo begins 600 bytes after the slot, a new one of 500 bytes goes before it, and one of 700 bytes after it.
// If the disk is full the memo is given up, because nothing may keep a log from freeing room.
func (hd *head) writeMemo(ctx context.Context, memo *logpb.Memo) error {
	data, _ := memo.MarshalVT() // numbers and texts can't fail
	old := hd.memo
	hd.memo = extent{}
	if len(data) == 0 || len(data) > maxMemo {
		return nil
	}
	if ok, err := hd.tryUpgrade(ctx); !ok {
		return err
	}
	next := extent{slotSize, int64(len(data)), crc32.Checksum(data, castagnoli)}
	if old.size > 0 && next.at+next.size > old.at {
		next.at = old.at + old.size
	}
	err := hd.files.writeDurably(ctx, hd.files.stateName(), next.at, data)
	if filesystem.IsNoSpace(err) {
		return nil
	}
	hd.memo = next
	return err
}

// stampsBefore returns the stamps for the memo of a log that is about to begin at a later place, or nil.
func (ws *writers) stampsBefore(ctx context.Context, start cursor) (*logpb.Stamps, error) {
	from := max(ws.head.start.pos, ws.frames.tail.pos-writertable.Window)
	if from >= start.pos { // what is left fills the window
		return nil, nil
	}
	memo, err := ws.head.readMemo(ctx)
	if err != nil {
		return nil, err
	}
	b, err := ws.frames.searchPos(ctx, from)
	if err != nil {
		return nil, err
	}
	recent := recentStamps{since: b.before.end}
	if memo.Stamps != nil && from == ws.head.start.pos {
		recent.load(memo.Stamps)
	}
	w := ws.frames.newWindow(start.pos, minProbe)
	defer w.close()
	for pos := b.before.pos; pos < start.pos; {
		f, ok, err := w.next(ctx, pos, start.pos)
		if err != nil {
			return nil, err
		}
		if !ok {
			break
		}
		if f.pos != pos { // any writer may have gone on in the gap
			recent = recentStamps{since: f.before().end}
		}
		recent.add(f)
		pos = f.after().pos
		w.ahead = maxProbe
		if f.size() >= largeFrame {
			w.ahead = frameHeaderSize
		}
	}
	if recent.through != start.end {
		recent = recentStamps{since: start.end}
	}
	return recent.stamps(), nil
}

// recentStamps collects the headers of removed batches that a memo keeps, oldest first. Every writer with a batch between
// the positions since and through has its last batch in frames.
type recentStamps struct {
	frames         []frame
	since, through topic.Position
}

func (r *recentStamps) load(s *logpb.Stamps) {
	r.since = s.Since.Position()
	for _, b := range slices.Backward(s.Batches) {
		r.add(frame{epoch: b.Epoch, offset: b.Offset, count: b.Count, writer: b.Writer, sequence: b.Sequence})
	}
}

func (r *recentStamps) add(f frame) {
	f.time = 0
	r.through = f.end()
	if f.count > 0 {
		r.frames = append(r.frames, f)
	}
	if len(r.frames) >= 2*writertable.RemovedPerWriter*maxWriters {
		r.thin()
	}
}

// thin keeps the last few batches of the maxWriters most recent writers. If there is a further writer, whose last batch ends
// at offset 700, then all batches up to 700 are dropped, and since moves there. Otherwise the memo would claim that this
// writer has stored nothing in the range that it covers.
func (r *recentStamps) thin() {
	counts, kept := map[uint64]int{}, len(r.frames)
	for _, f := range slices.Backward(r.frames) {
		counts[f.writer]++
		if len(counts) > maxWriters {
			r.since = f.end()
			break
		}
		if counts[f.writer] <= writertable.RemovedPerWriter {
			kept--
			r.frames[kept] = f
		}
	}
	r.frames = slices.Delete(r.frames, 0, kept)
}

func (r *recentStamps) stamps() *logpb.Stamps {
	r.thin()
	s := &logpb.Stamps{Since: logpb.MarkOf(r.since)}
	for _, f := range slices.Backward(r.frames) {
		s.Batches = append(s.Batches, f.summary())
	}
	return s
}
