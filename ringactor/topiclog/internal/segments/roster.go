package segments

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"syscall"

	"github.com/cespare/xxhash/v2"
)

// The stored format of the roster. No topic's folder has such a name. It doesn't begin with a dot, so that "cp -r DIR/*"
// copies it: the logs need it also after a graceful shutdown.
const (
	rosterPrefix     = "+roster."
	rosterMagic      = "RVTROS01"
	rosterHeaderSize = 8 + 6*8 + 4
	rosterEntrySize  = 2 * 8
	// maxRosterSize has room for four million logs.
	maxRosterSize = 64 << 20
)

var rosterNames = [2]string{rosterPrefix + "0", rosterPrefix + "1"}

// rosterMark says in a log's state that only the folder's roster knows whether the log relies on the journal.
type rosterMark struct {
	// id is that of the roster, or 0 in a log without a mark.
	id uint64
	// number is that of a version of the roster that both copies have reached. A roster with a lower one is stale.
	number uint64
}

// roster names the logs of a folder whose last frames may be only in the journal. It has two copies, which are written
// one after the other, so a crash leaves one intact. A write is acknowledged only when both copies list its log.
//
// After a crash, a marked log is whole in two cases: the roster doesn't list it, or the journal has all of its records.
// Say that A and B are marked, and that only A is listed:
//   - If the journal is missing or damaged, A has lost its end, and B hasn't.
//   - If both copies of the roster are missing, or the journal isn't the one that they name, nothing can be said about
//     either log. Both have lost their ends, and the next roster gets another id.
type roster struct {
	// rosterMark is what logs get as their mark. Its id is 0 while the folder has no roster that can be trusted.
	rosterMark
	// journal is the salt of the last file that was created for the journal. That file has at least the commits up to
	// the number commit.
	journal, commit uint64
	// listed maps the hash of a log's prefix to [state.listing].
	listed map[uint64]uint64
}

func rosterKey(prefix string) uint64 { return xxhash.Sum64String(prefix) }

// listing is what the roster says about a log with this state. It changes with each save, so a save ends the log's
// reliance on the journal without a change of the roster.
func (s *state) listing() uint64 { return s.salt + s.saves }

func (s *state) isMarked() bool { return s.mark.id != 0 }

// knows reports whether this is the roster that a log's mark refers to, and no stale version of it.
func (r *roster) knows(mark rosterMark) bool { return mark.id == r.id && mark.number <= r.number }

func (r *roster) lists(prefix string, s *state) bool {
	listing, ok := r.listed[rosterKey(prefix)]
	return ok && listing == s.listing()
}

func (r *roster) encode() []byte {
	body := make([]byte, 0, len(r.listed)*rosterEntrySize)
	for _, key := range slices.Sorted(maps.Keys(r.listed)) {
		body = le.AppendUint64(le.AppendUint64(body, key), r.listed[key])
	}
	sum := uint64(crc32.Checksum(body, castagnoli))
	return append(encodeRecord(rosterMagic, r.id, r.number, r.journal, r.commit, uint64(len(body)), sum), body...)
}

// decodeRoster ignores the bytes after the last entry, which a longer version has left.
func decodeRoster(data []byte) (_ roster, ok bool) {
	var f [6]uint64
	if !decodeRecord(data, rosterMagic, f[:]) {
		return roster{}, false
	}
	body, size := data[rosterHeaderSize:], f[4]
	if size > uint64(len(body)) || size%rosterEntrySize != 0 || f[5] != uint64(crc32.Checksum(body[:size], castagnoli)) {
		return roster{}, false
	}
	r := roster{rosterMark: rosterMark{f[0], f[1]}, journal: f[2], commit: f[3], listed: map[uint64]uint64{}}
	for entry := range slices.Chunk(body[:size], rosterEntrySize) {
		r.listed[le.Uint64(entry)] = le.Uint64(entry[8:])
	}
	return r, true
}

// rosterCopies reads and writes the two files of a roster.
type rosterCopies struct {
	volume volume
	// first is the copy to write first, because the other one is intact and at least as new.
	first int
}

// read returns the newer copy, or an empty roster if neither is intact. areAlike is false if a write is due.
func (c *rosterCopies) read(ctx context.Context) (newest roster, areAlike bool, _ error) {
	claimed, err := c.volume.claim(ctx, rosterPrefix)
	if err != nil {
		return roster{}, false, err
	}
	defer claimed.close() //nolint:errcheck // nothing was written
	var copies [2]roster
	var failures [2]error
	for i, name := range rosterNames {
		copies[i], failures[i] = readRoster(ctx, &blockGuard{files: claimed}, name)
		if failures[i] != nil && !errors.Is(failures[i], syscall.EIO) {
			return roster{}, false, fmt.Errorf("%s: %w", c.volume.describe(name), failures[i])
		}
	}
	c.first = 0
	if copies[1].number < copies[0].number {
		c.first = 1
	}
	newest = copies[1-c.first]
	if err := cmp.Or(failures[:]...); err != nil && newest.number == 0 { // the whole disk may fail, and recover
		return roster{}, false, fmt.Errorf("no copy of %s can be read: %w", c.volume.describe(rosterPrefix+"*"), err)
	}
	return newest, copies[0].number == copies[1].number, nil
}

// readRoster returns a roster with the number 0 for a file that is missing or damaged.
func readRoster(ctx context.Context, file *blockGuard, name string) (roster, error) {
	size, err := file.size(ctx, name)
	if err != nil {
		return roster{}, unlessMissing(err)
	}
	data := make([]byte, min(max(size, rosterHeaderSize), maxRosterSize))
	_, unread, err := file.read(ctx, name, 0, data)
	r, ok := decodeRoster(data)
	switch magic := string(data[:len(rosterMagic)]); {
	case err != nil, ok:
		return r, err
	case unread:
		return r, syscall.EIO
	case magic != rosterMagic && strings.HasPrefix(magic, rosterMagic[:6]) && decodeRecord(data, magic, make([]uint64, 6)):
		return r, fmt.Errorf("it has the format %q, and this program knows only %s: "+
			"run the newer version that has written it", magic, rosterMagic)
	}
	return r, nil
}

func (c *rosterCopies) write(ctx context.Context, data []byte) error {
	claimed, err := c.volume.claim(ctx, rosterPrefix)
	if err != nil {
		return err
	}
	defer claimed.close() //nolint:errcheck // all that matters is synced
	for range rosterNames {
		if err := writeRoster(ctx, claimed, rosterNames[c.first], data); err != nil {
			return fmt.Errorf("write %s: %w", c.volume.describe(rosterNames[c.first]), err)
		}
		c.first = 1 - c.first
	}
	return nil
}

// writeRoster overwrites a copy in place. It replaces a file that is missing, or that has a bad block.
func writeRoster(ctx context.Context, f files, name string, data []byte) error {
	err := f.Write(ctx, name, 0, data)
	if errors.Is(err, syscall.EIO) {
		err = cmp.Or(f.Remove(ctx, name), fs.ErrNotExist)
	}
	if errors.Is(err, fs.ErrNotExist) {
		if err := f.Create(ctx, name); err != nil {
			return err
		}
		err = f.Write(ctx, name, 0, data)
	}
	if err != nil {
		return err
	}
	return f.Sync(ctx, name)
}
