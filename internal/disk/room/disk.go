package room

import (
	"sync"
	"sync/atomic"
)

const (
	// The margin is a sixteenth of the disk, up to maxMargin.
	marginShare = 16
	maxMargin   = 256 << 20
	// blockSize is how much more than its bytes a write may take from a real disk.
	blockSize = 4 << 10
	// failureTicks is for how many ticks a failed write outweighs the measurements, which may not show a quota.
	failureTicks = 10
)

// Disk keeps count of one disk's room between measurements. It is safe for concurrent use, and a nil
// Disk always has room. Methods that measure may block, so actors leave them to their storage jobs.
type Disk struct {
	dir, volume string
	holdsData   bool
	block       int64
	ask         func() (free, size int64, known bool)

	logBytes atomic.Int64 // the size of the open logs

	measuring sync.Mutex // keeps an older measurement from replacing a newer one

	mu         sync.Mutex // never held during I/O
	holdsLogs  bool
	known      bool
	free, size int64 // at the last measurement
	granted    int64 // to writes that haven't ended
	written    int64 // since the last measurement began
	reserve    int64
	full       bool
	noInodes   bool
	distrust   int // the ticks that are left of failureTicks
	refusals   uint64
}

func (d *Disk) margin() int64 { return Margin(d.size) }

// Margin returns the room that appends leave free on a disk of some size.
func Margin(size int64) int64 { return min(size/marginShare, maxMargin) }

// spareRoom is what logs may still write, the margin included.
func (d *Disk) spareRoom() int64 {
	room := d.free - d.granted - d.written
	if d.holdsData {
		room -= d.reserve + d.margin()/2
	}
	return room
}

func (d *Disk) appendRoom() int64 { return d.spareRoom() - d.margin() }

// Admit grants the bytes of a new append, unless the disk is full or the bytes would reach into the margin.
// A refusal makes the disk full. It never blocks.
func (d *Disk) Admit(bytes int) bool {
	if d == nil {
		return true
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.grant(bytes, !d.full && (!d.known || int64(bytes) <= d.appendRoom()))
}

// Spare is Admit for a write that may use the margin.
func (d *Disk) Spare(bytes int) bool {
	if d == nil {
		return true
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.grant(bytes, !d.known || int64(bytes) <= d.spareRoom())
}

// RoomWithMargin returns what a write may take that will free more than it takes, such as the copy of a compacted log's
// survivors. It leaves an eighth of the margin for elections and trims, in case the copy is never finished. It never blocks.
func (d *Disk) RoomWithMargin() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.known || d.distrust > 0 {
		return 0
	}
	return max(d.spareRoom()-d.margin()/8, 0)
}

func (d *Disk) grant(bytes int, fits bool) bool {
	if fits {
		d.granted += int64(bytes)
	} else {
		d.refusals++
	}
	d.full = d.full || !fits || d.known && d.appendRoom() < 0
	return fits
}

// Done ends a grant whose bytes may have been written. It measures if that is due.
func (d *Disk) Done(bytes int) {
	if d == nil {
		return
	}
	d.mu.Lock()
	d.granted -= int64(bytes)
	d.written += int64(bytes) + d.block
	due := d.written >= min(d.margin(), d.appendRoom())/8
	d.mu.Unlock()
	if due {
		d.measure()
	}
}

// Abandon ends a grant whose bytes were never written. It never blocks.
func (d *Disk) Abandon(bytes int) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.granted -= int64(bytes)
}

// Full reports whether appends are refused. It never blocks.
func (d *Disk) Full() bool {
	if d == nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.full
}

// Freed measures after files were removed.
func (d *Disk) Freed() { d.trust(failureTicks) }

// Tick measures. The node calls it every second.
func (d *Disk) Tick() { d.trust(1) }

func (d *Disk) trust(ticks int) {
	if d == nil {
		return
	}
	d.mu.Lock()
	d.distrust = max(d.distrust-ticks, 0)
	d.mu.Unlock()
	d.measure()
}

// Failed makes the disk full, because a write has met ENOSPC or a quota. It measures.
func (d *Disk) Failed() {
	if d == nil {
		return
	}
	d.mu.Lock()
	d.full, d.distrust = true, failureTicks
	d.refusals++
	d.mu.Unlock()
	d.measure()
}

// measure puts an unexplained loss of room down to the writes that haven't ended, as far as their grants go. They would
// otherwise count twice, and a move that fits could make the disk full. Only a write that ends meanwhile still does.
func (d *Disk) measure() {
	d.measuring.Lock()
	defer d.measuring.Unlock()
	d.mu.Lock()
	covered := d.written
	d.mu.Unlock()

	free, size, known := d.ask()
	fewInodes := d.hasFewInodes()

	d.mu.Lock()
	defer d.mu.Unlock()
	if known && d.known && size == d.size {
		free += min(max(d.free-covered-free, 0), d.granted)
	}
	d.free, d.size, d.known = free, size, known
	d.written -= covered
	d.noInodes = fewInodes && d.appendRoom() > 0 // some file systems derive them from the free bytes
	d.full = d.holdsLogs && (d.distrust > 0 || known && isShort(d.full, d.appendRoom(), d.margin()/2))
}

func (d *Disk) hasFewInodes() bool {
	if d.dir == "" {
		return false
	}
	v, _ := volumeAround(d.dir)
	return v.FewInodes
}

// isShort is the rule of every shortage: it begins when the room is used up, and ends with room to spare.
func isShort(was bool, room, toSpare int64) bool { return room < 0 || was && room < toSpare }

// SetReserve says how many bytes the Raft groups need to be free.
func (d *Disk) SetReserve(bytes uint64) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.reserve = int64(bytes)
}

// State is what operators see of a disk. Sizes are in bytes, and 0 if they are unknown.
type State struct {
	Dir                  string // the first directory that was used on it; "" if it is simulated
	HoldsData, HoldsLogs bool
	Free, Size           int64
	Room                 int64 // for appends
	Lacking              int64 // what must be freed before a full disk takes appends again
	Full                 bool
	NoInodes             bool   // the disk lacks inodes rather than bytes
	Refusals             uint64 // writes of logs that found no room
}

// State never blocks.
func (d *Disk) State() State {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := State{Dir: d.dir, HoldsData: d.holdsData, HoldsLogs: d.holdsLogs, Full: d.full, NoInodes: d.noInodes, Refusals: d.refusals}
	if !d.known {
		return s
	}
	s.Free, s.Size = d.free, d.size
	if d.full {
		s.Lacking = max(d.margin()/2-d.appendRoom(), 0)
	} else {
		s.Room = max(d.appendRoom(), 0)
	}
	return s
}
