package segments

import (
	"cmp"
	"context"
	"errors"
	"math/bits"
	"slices"
	"sync"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
)

// This file decides how large the journal's ring is, and changes its size while it is in use.

// A journal takes at most 1/diskShare of its disk, and 1/roomShare of the room that is left for appends.
const diskShare, roomShare = 64, 4

// demand finds the size that the ring should have. Each member syncs its own segment about once in a lap, so the
// journal saves the more syncs, the more often each log writes in a lap.
//
// The ring grows until three quarters of the recent small writes come from logs that write writesPerLap times in a lap.
// It halves if a quarter of it would do for nearly all. Say that 1,000 logs take turns with 7 KiB each, so that 7 MiB pass
// between two writes of a log. For 32 writes in a lap, the ring grows to 256 MiB. With 16 logs it stays at 8.
type demand struct {
	mu sync.Mutex
	// offered is how far the ring would have advanced if all small writes had used it. With it a log can tell how often
	// it writes in a lap, even while there is no file.
	offered int64
	// wanted is the size that the ring should have, and present the size that it has, or 0 without a file.
	wanted, present int64
	// writes counts the small writes since the last review, and needs[i] those whose logs need a ring of 2^i bytes.
	writes int
	needs  [64]int
}

// sizeForAllBut returns the smallest size that is enough for the counted writes, with some exceptions.
func (d *demand) sizeForAllBut(exceptions int) int64 {
	for i, count := range slices.Backward(d.needs[:]) {
		if exceptions -= count; exceptions < 0 {
			return 1 << i
		}
	}
	return 0
}

// pace is what a log remembers of its last small write.
type pace struct {
	// offeredAt is [demand.offered] after that write.
	offeredAt int64
	wasRare   bool
}

// noteWrite counts a small write of a log, and reports whether the journal pays for it. concurrent is the number of logs
// that are storing one. A single rare write pays, because it may be the first of a burst.
func (j *journal) noteWrite(disk *room.Disk, last *pace, bytes, concurrent int) (pays bool) {
	d := &j.demand
	d.mu.Lock()
	defer d.mu.Unlock()
	d.offered += int64(bytes) + j.block/int64(max(concurrent, j.minConcurrent)) // commits are padded to whole blocks
	distance := d.offered - last.offeredAt
	hasCompany := concurrent >= j.minConcurrent
	if hasCompany && distance*j.minWritesPerLap <= j.maxSize {
		d.needs[bits.Len64(uint64(distance*j.writesPerLap))]++
	}
	d.writes++
	if d.writes == j.reviewEvery {
		j.review(disk)
	}
	isRare := distance*j.minWritesPerLap > max(d.wanted, d.present)
	pays = hasCompany && !(isRare && last.wasRare)
	*last = pace{d.offered, isRare}
	return pays
}

// review is called with the demand's mu.
func (j *journal) review(disk *room.Disk) {
	d := &j.demand
	if d.sizeForAllBut(d.writes/8) <= d.wanted/4 {
		d.wanted /= 2
	}
	d.wanted = max(d.wanted, d.sizeForAllBut(d.writes/4), j.size)
	d.wanted = max(min(d.wanted, j.limitOn(disk, d.present)), j.minSize)
	d.writes = 0
	clear(d.needs[:])
}

// limitOn returns the most that a ring may take of a disk, which is 0 if that is full. present is what it takes now.
func (j *journal) limitOn(disk *room.Disk, present int64) int64 {
	if disk == nil {
		return j.maxSize
	}
	s := disk.State()
	switch {
	case s.Full:
		return 0
	case s.Size == 0: // it can't be measured
		return j.maxSize
	}
	return min(j.maxSize, s.Size/diskShare, (s.Room+present)/roomShare)
}

// sizeOn returns the size for a new ring on a disk, or 0 if the disk should get none. A disk of 256 MiB gets 4 MiB, and
// a disk with less than 8 MiB of room for appends gets none.
func (j *journal) sizeOn(disk *room.Disk) int64 {
	size := min(j.wantedSize(), j.limitOn(disk, 0))
	if size < j.minSize {
		return 0
	}
	return size - size%j.block
}

func (j *journal) wantedSize() int64 {
	j.demand.mu.Lock()
	defer j.demand.mu.Unlock()
	return j.demand.wanted - j.demand.wanted%j.block
}

// noteSize makes the demand begin again from the ring's actual size, or from the usual one if that is 0.
func (j *journal) noteSize(size int64) {
	j.demand.mu.Lock()
	defer j.demand.mu.Unlock()
	j.demand.present = size
	j.demand.wanted = size
	if size == 0 {
		j.demand.wanted = j.size
	}
}

// laps maps positions, which count on through all laps, to places in the ring. Laps can differ in length.
//
// Say that a lap of 1,000 bytes has begun at the position 0, and that a member's pin is 200. If the ring grows to 2,000
// bytes during that lap, the pin is safe up to 2,200. If the next lap then has only 500 bytes, it ends at 2,500, and all
// pins must have moved into it by then. Only after that does the file shrink.
type laps struct {
	// The present lap begins at the position start, and has length bytes. The one before it had previous.
	start, length, previous int64
}

// next returns the laps after the present one has ended.
func (l laps) next(length int64) laps {
	return laps{start: l.start + l.length, length: length, previous: l.length}
}

// keeps reports whether the commits from a pin on are still whole once the ring is written up to a position.
func (l laps) keeps(pin, end int64) bool { return pin >= l.start || end <= pin+l.previous }

// lengthFor returns how far the ring can advance from a pin.
func (l laps) lengthFor(pin int64) int64 {
	if pin >= l.start {
		return l.length
	}
	return min(l.length, l.previous)
}

// nextLength returns the length for the next lap. Small changes aren't worth their syncs. The caller has the turn.
func (j *journal) nextLength() int64 {
	if wanted := j.wantedSize(); wanted <= j.laps.length/4*3 {
		return wanted
	}
	return j.laps.length
}

// grow lengthens the present lap if the demand has risen. It only reserves room and doesn't write it, so it costs the
// waiting logs a few syncs. A disk without room isn't an error. The caller has the turn.
func (j *journal) grow(ctx context.Context) error {
	size := j.wantedSize()
	if size < j.laps.length/4*5 {
		return nil
	}
	if added := int(size - j.header.size); added > 0 {
		err := ErrJournalBusy
		if j.disk.Spare(added) {
			err = j.extend(ctx, size)
			j.disk.Done(added)
		}
		if errors.Is(err, ErrJournalBusy) {
			j.noteSize(j.laps.length)
			return nil
		}
		if err != nil {
			return err
		}
	}
	j.laps.length = size
	j.noteSize(size)
	return nil
}

// extend makes the file hold a larger ring. Errors: [ErrJournalBusy] if the disk has no room for that.
func (j *journal) extend(ctx context.Context, size int64) error {
	h := j.header
	err := j.file.reserve(ctx, journalName, h.block+h.size, size-h.size+journalHeaderSize)
	switch {
	case filesystem.IsNoSpace(err):
		return cmp.Or(j.file.Truncate(ctx, journalName, h.block+h.size), ErrJournalBusy)
	case err != nil:
		return err
	}
	return j.resize(ctx, size)
}

// resize changes the size that the file's header names. Any size will do for a replay, as long as the file is that
// long and contains all commits that are needed. But a torn header would lose them all, so the file meanwhile ends with
// a spare one. The caller has the turn.
func (j *journal) resize(ctx context.Context, size int64) error {
	spare, h := j.header, j.header
	spare.size = max(size, h.size)
	h.size = size
	if err := j.writeDurably(ctx, spare.block+spare.size, spare.encode()); err != nil {
		return err
	}
	if err := j.writeDurably(ctx, 0, h.encode()); err != nil {
		return err
	}
	j.header = h
	return j.file.Truncate(ctx, journalName, h.block+h.size) // the next commit syncs that
}
