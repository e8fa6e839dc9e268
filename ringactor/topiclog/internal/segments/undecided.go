package segments

import (
	"context"
	"errors"
	"hash/crc32"
	"io/fs"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// A log with records stores the table of package undecided in a file of its own. Like the index of times, that file is
// never synced, and is true of every log that contains the position at which it was saved. An older table only lists too much.

const (
	// The header has the salt, the epoch and the offset of that position, and the size and the checksum of the table.
	undecidedFields     = 5
	undecidedHeaderSize = len(undecidedMagic) + 8*undecidedFields + 4
	maxUndecidedSize    = 128 << 10
)

func (l *log) undecidedName() string { return l.prefix + undecidedSuffix }

// SaveUndecided implements [Log].
func (l *log) SaveUndecided(ctx context.Context, table []byte) error {
	return l.use(func() error {
		if l.room.Full() {
			return nil
		}
		end, sum := l.tail.end, crc32.Checksum(table, castagnoli)
		data := encodeRecord(undecidedMagic, l.state.salt, end.Epoch, end.Offset, uint64(len(table)), uint64(sum))
		_, err := l.files.size(ctx, l.undecidedName())
		if errors.Is(err, fs.ErrNotExist) {
			err = l.files.Create(ctx, l.undecidedName())
		}
		if err == nil {
			_ = l.files.note(ctx, l.undecidedName(), 0, append(data, table...)) // a failure only makes more of the log unknown
		}
		return nil
	})
}

// LoadUndecided implements [Log].
func (l *log) LoadUndecided(ctx context.Context) (table []byte, end uint64) {
	_ = l.use(func() error { // a closed log has no table
		if l.tail.end.Offset == 0 {
			return nil
		}
		size, _ := l.files.size(ctx, l.undecidedName()) // it is 0 if the file is missing
		if size < int64(undecidedHeaderSize) {
			return nil
		}
		defer l.files.closeIdle(ctx, l.active().name)
		data := make([]byte, min(size, maxUndecidedSize))
		_, _, _ = l.files.read(ctx, l.undecidedName(), 0, data) // what can't be read has no valid checksum
		var f [undecidedFields]uint64
		body := data[undecidedHeaderSize:]
		if !decodeRecord(data, undecidedMagic, f[:]) || f[0] != l.state.salt || f[3] > uint64(len(body)) {
			return nil
		}
		at, body := topic.Position{Epoch: f[1], Offset: f[2]}, body[:f[3]]
		reach := l.reachOf(ctx, at.Epoch)
		if uint64(crc32.Checksum(body, castagnoli)) == f[4] && reach.Epoch == at.Epoch && reach.Offset >= at.Offset {
			table, end = body, at.Offset
		}
		return nil
	})
	return table, end
}
