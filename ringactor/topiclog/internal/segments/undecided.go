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

// undecidedFile keeps nothing in memory, because the replica has the table.
type undecidedFile struct {
	files    *logFiles
	state    *state
	segments *segmentList
	frames   *frameList
}

// save stores a table that describes the log up to its tail.
func (uf *undecidedFile) save(ctx context.Context, table []byte) {
	if uf.files.room.Full() {
		return
	}
	end, sum := uf.frames.tail.end, crc32.Checksum(table, castagnoli)
	data := encodeRecord(undecidedMagic, uf.state.salt, end.Epoch, end.Offset, uint64(len(table)), uint64(sum))
	_, err := uf.files.size(ctx, uf.files.undecidedName())
	if errors.Is(err, fs.ErrNotExist) {
		err = uf.files.Create(ctx, uf.files.undecidedName())
	}
	if err == nil {
		// A failure only makes more of the log unknown.
		_ = uf.files.note(ctx, uf.files.undecidedName(), 0, append(data, table...))
	}
}

// load returns nil if there is no table that fits the log.
func (uf *undecidedFile) load(ctx context.Context) (table []byte, end uint64) {
	if uf.frames.tail.end.Offset == 0 {
		return nil, 0
	}
	size, _ := uf.files.size(ctx, uf.files.undecidedName()) // it is 0 if the file is missing
	if size < int64(undecidedHeaderSize) {
		return nil, 0
	}
	defer uf.files.closeIdle(ctx, uf.segments.active().name)
	data := make([]byte, min(size, maxUndecidedSize))
	_, _, _ = uf.files.read(ctx, uf.files.undecidedName(), 0, data) // what can't be read has no valid checksum
	var f [undecidedFields]uint64
	body := data[undecidedHeaderSize:]
	if !decodeRecord(data, undecidedMagic, f[:]) || f[0] != uf.state.salt || f[3] > uint64(len(body)) {
		return nil, 0
	}
	at, body := topic.Position{Epoch: f[1], Offset: f[2]}, body[:f[3]]
	reach := uf.frames.reachOf(ctx, at.Epoch)
	if uint64(crc32.Checksum(body, castagnoli)) == f[4] && reach.Epoch == at.Epoch && reach.Offset >= at.Offset {
		return body, at.Offset
	}
	return nil, 0
}
