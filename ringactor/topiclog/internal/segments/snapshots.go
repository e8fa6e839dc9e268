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
	files [2]snapshotFile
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

func (s *snapshots) next() *snapshotFile { return &s.files[(s.number+1)%2] }

// outdate is for a table that knows something which no replay would bring back.
func (s *snapshots) outdate() {
	s.files[0].isDue = true
	s.files[1].isDue = true
}

func (l *log) snapshotName(number uint64) string {
	return fmt.Sprintf("%s%d%s", l.prefix, number%2, writersSuffix)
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
func (l *log) readSnapshots(ctx context.Context) (newest *writertable.Table, _ error) {
	s := &l.writers.snapshots
	if s.isNewLog && s.number == 0 {
		return nil, nil
	}
	for i := range s.files {
		file, name := &s.files[i], l.snapshotName(uint64(i))
		data, err := l.readWhole(ctx, name)
		if err != nil {
			return nil, err
		}
		*file = snapshotFile{isDue: file.isDue}
		if len(data) == 0 {
			continue
		}
		t, number := decodeSnapshot(data, l.state.salt)
		if t == nil {
			file.isWrong = true
			s.damage = fmt.Errorf("%s is damaged or incomplete", l.volume.describe(name))
			continue
		}
		file.through = t.Through()
		_, ok, err := l.contains(ctx, file.through)
		if err != nil {
			return nil, err
		}
		file.isWrong = !ok && storage.Compare(file.through, l.state.start.end) > 0
		if newest == nil || number > s.number {
			newest = t
			s.number = number
			s.size = int64(len(data))
		}
	}
	return newest, nil
}

// readWhole returns nothing for a file that is missing.
func (l *log) readWhole(ctx context.Context, name string) ([]byte, error) {
	size, err := l.snapshotSize(ctx, name)
	if err != nil {
		return nil, unlessMissing(err)
	}
	data := make([]byte, min(size, maxSnapshot))
	_, err = l.readFile(ctx, name, 0, data)
	return data, unlessMissing(err)
}

// snapshotSize returns 1 for a file that can't be read, which so counts as damaged.
func (l *log) snapshotSize(ctx context.Context, name string) (int64, error) {
	size, err := l.files.size(ctx, name)
	if errors.Is(err, syscall.EIO) {
		return 1, nil
	}
	return size, err
}

// checkSnapshots lets the next Settle replace the files that are damaged, and save the stamps that only frames contain.
func (l *log) checkSnapshots(ctx context.Context) (err error) {
	ws := &l.writers
	if ws.table == nil {
		err = l.loadWriters(ctx)
	} else {
		_, err = l.readSnapshots(ctx)
	}
	if ws.table != nil && ws.files[ws.number%2].through.Offset < l.tail.end.Offset {
		ws.next().isDue = true
	}
	return err
}

// settleWriters writes the snapshots that are due.
func (l *log) settleWriters(ctx context.Context) error {
	ws := &l.writers
	if ws.table == nil {
		return nil
	}
	if l.gapsChanged && len(l.gaps) > 0 {
		ws.outdate()
	}
	needsFirst := ws.number == 0 && l.liveBytes() >= firstReplay/2
	if needsFirst || ws.unsaved >= max(l.store.snapshotBytes, snapshotRatio*ws.size) {
		ws.next().isDue = true
	}
	if ws.fullAt == [2]cursor{l.state.start, l.tail} {
		return nil
	}
	return l.saveWriters(ctx, l.state.start.end)
}

// saveWriters makes both files reach to a start. If the disk is full it leaves that for later, because nothing may keep
// a log from freeing room.
func (l *log) saveWriters(ctx context.Context, start topic.Position) error {
	ws := &l.writers
	for range ws.files {
		if ws.table == nil || ws.files[0].covers(start) && ws.files[1].covers(start) {
			break
		}
		err := orFull(l.writeSnapshot(ctx))
		if errors.Is(err, ErrFull) {
			ws.fullAt = [2]cursor{l.state.start, l.tail}
			// Once the start has passed a wrong snapshot, nothing would show that it is wrong.
			return l.removeSnapshots(ctx, func(f snapshotFile) bool { return f.isWrong })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l *log) writeSnapshot(ctx context.Context) error {
	ws := &l.writers
	file, name := ws.next(), l.snapshotName(ws.number+1)
	data := encodeSnapshot(l.state.salt, ws.number+1, ws.table)
	size, err := l.snapshotSize(ctx, name)
	if growth := len(data) - int(size); growth > smallGrowth {
		if !l.room.Spare(growth) {
			return ErrFull
		}
		defer l.room.Done(growth)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = l.files.Create(ctx, name)
	case err != nil:
	case file.isWrong: // this gives up any bad block
		err = l.files.Truncate(ctx, name, 0)
	case size > int64(len(data)):
		err = l.files.Truncate(ctx, name, int64(len(data)))
	}
	if err == nil {
		err = l.writeDurably(ctx, name, 0, data)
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

func anySnapshot(snapshotFile) bool { return true }

// removeSnapshots looks before it deletes, because most logs have no snapshots and a deletion syncs the folder.
func (l *log) removeSnapshots(ctx context.Context, matches func(snapshotFile) bool) error {
	for i, file := range l.writers.files {
		if !matches(file) {
			continue
		}
		name := l.snapshotName(uint64(i))
		_, err := l.snapshotSize(ctx, name)
		if err == nil {
			err = l.files.Remove(ctx, name)
		}
		if unlessMissing(err) != nil {
			return err
		}
		l.writers.files[i] = snapshotFile{isDue: l.writers.table != nil}
	}
	return nil
}
