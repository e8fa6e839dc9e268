package segments

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"syscall"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/writertable"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// maxSnapshot is more than the largest table takes.
	maxSnapshot = 32 << 20
	// A log grows by snapshotRatio times the size of a snapshot before it writes the next.
	snapshotRatio = 8
	// A snapshot that grows by more than smallGrowth asks for room first.
	smallGrowth = 64 << 10
)

// snapshots tracks the two files in which a log saves its table of writers. They are written in turn, so a crash leaves
// one intact. Both reach at least to the log's start, so either is enough to rebuild the table.
type snapshots struct {
	pair [2]snapshotFile
	// isNewLog means that Open has created the log, so its first append needn't look for files.
	isNewLog bool
	// number counts the snapshots. Its last bit selects the file.
	number uint64
	// size is the last snapshot's size, and unsaved is the cost of replaying the frames after it.
	size, unsaved int64
	// fullAt has the log's bounds when the disk last had no room for a snapshot. The next attempt waits until they move.
	fullAt [2]cursor
	// damage describes a file that was found damaged, until Settle has reported it.
	damage error
}

// snapshotFile is what a log knows about one of the two snapshots of its table of writers.
type snapshotFile struct {
	through topic.Position
	// isWrong means that the file is damaged, or describes batches that were truncated. isDue asks for a newer snapshot.
	isWrong, isDue bool
}

func (f *snapshotFile) covers(start topic.Position) bool {
	return !f.isWrong && !f.isDue && storage.Compare(f.through, start) >= 0
}

func (s *snapshots) next() *snapshotFile { return &s.pair[(s.number+1)%2] }

// outdate is for a table that knows something which no replay would bring back.
func (s *snapshots) outdate() {
	s.pair[0].isDue = true
	s.pair[1].isDue = true
}

func encodeSnapshot(salt, number uint64, t *writertable.Table) []byte {
	body := t.Encode()
	return append(encodeRecord(writersMagic, salt, number, uint64(crc32.Checksum(body, castagnoli))), body...)
}

// decodeSnapshot returns nil unless data is an intact snapshot of the log with this salt.
func decodeSnapshot(data []byte, salt uint64) (_ *writertable.Table, number uint64) {
	var f [3]uint64
	if !decodeRecord(data, writersMagic, f[:]) || f[0] != salt {
		return nil, 0
	}
	body := data[writersHeaderSize:]
	if f[2] != uint64(crc32.Checksum(body, castagnoli)) {
		return nil, 0
	}
	t, _ := writertable.Decode(body)
	return t, f[1]
}

// readSnapshots judges both files, and returns the newest intact table, or nil.
func (ws *writers) readSnapshots(ctx context.Context) (newest *writertable.Table, _ error) {
	s := &ws.snapshots
	if s.isNewLog && s.number == 0 {
		return nil, nil
	}
	for i := range s.pair {
		file, name := &s.pair[i], ws.files.snapshotName(uint64(i))
		data, err := ws.files.readWhole(ctx, name)
		if err != nil {
			return nil, err
		}
		*file = snapshotFile{isDue: file.isDue}
		if len(data) == 0 {
			continue
		}
		t, number := decodeSnapshot(data, ws.head.salt)
		if t == nil {
			file.isWrong = true
			s.damage = fmt.Errorf("%s is damaged or incomplete", ws.files.volume.describe(name))
			continue
		}
		file.through = t.Through()
		_, ok, err := ws.frames.contains(ctx, file.through)
		if err != nil {
			return nil, err
		}
		file.isWrong = !ok && storage.Compare(file.through, ws.head.start.end) > 0
		if newest == nil || number > s.number {
			newest = t
			s.number = number
			s.size = int64(len(data))
		}
	}
	return newest, nil
}

// readWhole returns nothing for a file that is missing.
func (lf *logFiles) readWhole(ctx context.Context, name string) ([]byte, error) {
	size, err := lf.snapshotSize(ctx, name)
	if err != nil {
		return nil, unlessMissing(err)
	}
	data := make([]byte, min(size, maxSnapshot))
	_, err = lf.readFile(ctx, name, 0, data)
	return data, unlessMissing(err)
}

// snapshotSize returns 1 for a file that can't be read, which so counts as damaged.
func (lf *logFiles) snapshotSize(ctx context.Context, name string) (int64, error) {
	size, err := lf.size(ctx, name)
	if errors.Is(err, syscall.EIO) {
		return 1, nil
	}
	return size, err
}

// checkSnapshots lets the next Settle replace the files that are damaged, and save the stamps that only frames contain.
func (ws *writers) checkSnapshots(ctx context.Context) (err error) {
	if ws.table == nil {
		err = ws.load(ctx)
	} else {
		_, err = ws.readSnapshots(ctx)
	}
	if ws.table != nil && ws.pair[ws.number%2].through.Offset < ws.frames.tail.end.Offset {
		ws.next().isDue = true
	}
	return err
}

// settle writes the snapshots that are due. After a new gap both are, since no replay could read its stamps.
func (ws *writers) settle(ctx context.Context, hasNewGap bool) error {
	if ws.table == nil {
		return nil
	}
	if hasNewGap {
		ws.outdate()
	}
	needsFirst := ws.number == 0 && ws.frames.liveBytes() >= firstReplay/2
	if needsFirst || ws.unsaved >= max(ws.options.snapshotBytes, snapshotRatio*ws.size) {
		ws.next().isDue = true
	}
	if ws.fullAt == [2]cursor{ws.head.start, ws.frames.tail} {
		return nil
	}
	return ws.save(ctx, ws.head.start.end)
}

// save makes both files reach to a start. If the disk is full it leaves that for later, because nothing may keep
// a log from freeing room.
func (ws *writers) save(ctx context.Context, start topic.Position) error {
	for range ws.pair {
		if ws.table == nil || ws.pair[0].covers(start) && ws.pair[1].covers(start) {
			break
		}
		err := orFull(ws.writeSnapshot(ctx))
		if errors.Is(err, ErrFull) {
			ws.fullAt = [2]cursor{ws.head.start, ws.frames.tail}
			// Once the start has passed a wrong snapshot, nothing would show that it is wrong.
			return ws.removeSnapshots(ctx, func(f snapshotFile) bool { return f.isWrong })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (ws *writers) writeSnapshot(ctx context.Context) error {
	file, name := ws.next(), ws.files.snapshotName(ws.number+1)
	data := encodeSnapshot(ws.head.salt, ws.number+1, ws.table)
	size, err := ws.files.snapshotSize(ctx, name)
	if growth := len(data) - int(size); growth > smallGrowth {
		if !ws.files.room.Spare(growth) {
			return ErrFull
		}
		defer ws.files.room.Done(growth)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = ws.files.Create(ctx, name)
	case err != nil:
	case file.isWrong: // this gives up any bad block
		err = ws.files.Truncate(ctx, name, 0)
	case size > int64(len(data)):
		err = ws.files.Truncate(ctx, name, int64(len(data)))
	}
	if err == nil {
		err = ws.files.writeDurably(ctx, name, 0, data)
	}
	if err != nil {
		file.isWrong = true
		return err
	}
	*file = snapshotFile{through: ws.table.Through()}
	ws.number++
	ws.size = int64(len(data))
	ws.unsaved = 0
	return nil
}

func (ws *writers) removeSnapshots(ctx context.Context, matches func(snapshotFile) bool) error {
	for i, file := range ws.pair {
		if !matches(file) {
			continue
		}
		if err := ws.files.removeSnapshot(ctx, uint64(i)); err != nil {
			return err
		}
		ws.pair[i] = snapshotFile{isDue: ws.table != nil}
	}
	return nil
}

// removeSnapshot looks before it deletes, because most logs have no snapshots and a deletion syncs the folder.
func (lf *logFiles) removeSnapshot(ctx context.Context, number uint64) error {
	name := lf.snapshotName(number)
	_, err := lf.snapshotSize(ctx, name)
	if err == nil {
		err = lf.Remove(ctx, name)
	}
	return unlessMissing(err)
}
