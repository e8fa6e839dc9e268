package crashes

import (
	"bytes"
	"encoding/binary"
	"io"
	"math"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
)

// File is where a guard keeps its notes, with what it must know of the machine. What is written must outlive the process, but not the machine.
type File interface {
	io.WriterAt
	// ReadAll returns the contents, which are empty if the file is new.
	ReadAll() ([]byte, error)
	// Clear empties the file.
	Clear() error
	// BootID changes when the machine starts, and when the program is replaced.
	BootID() string
	// Memory returns the bytes that the process uses.
	Memory() uint64
}

// The format of the file. It has a header and then slots, all of the same size, so that no write crosses a page.
//
//	header   magic with the version (8), hash of the boot id (8), time at which the process was last alive (4)
//	run      id (8), sort (1), flags (1), time at which it began (4)
//	record   id (8), 0 (1), the fields of a record (7)
//
// A free slot is all zeros. Times are in milliseconds of Env.Boot, and wrap around.
const (
	magic       = "rivcrsh1"
	slotBytes   = 32
	aliveOffset = 16
	recordBytes = 7
	ageUnit     = 100 * time.Millisecond
)

// Flags of a run.
const (
	flagTrial    = 1 << iota
	flagReturned // it is open only because its outcome is not committed
	flagBeside   // it began during the trial of another piece
	flagCalm     // see Run.isCalm
)

// Flags of a record. Release 0.4 reads either as recordCrowded, which only makes its trials stricter.
const (
	recordCrowded = 1 << iota
	recordDoubtful
)

type slot [slotBytes]byte

// noted is a run as the file has it.
type noted struct {
	id      uint64
	sort    Sort
	flags   uint8
	beganMs uint32
}

func (n noted) is(flag uint8) bool { return n.flags&flag != 0 }

func (n noted) slot() (s slot) {
	binary.BigEndian.PutUint64(s[:], n.id)
	s[8], s[9] = byte(n.sort), n.flags
	binary.BigEndian.PutUint32(s[10:], n.beganMs)
	return s
}

func milliseconds(boot time.Duration) uint32 { return uint32(boot.Milliseconds()) } //nolint:gosec // only differences count

func header(bootID string) []byte {
	s := binary.BigEndian.AppendUint64([]byte(magic), xxhash.Sum64String(bootID))
	return append(s, make([]byte, slotBytes-len(s))...)
}

func (r record) slot(id uint64) (s slot) {
	binary.BigEndian.PutUint64(s[:], id)
	copy(s[9:], r.appendTo(nil))
	return s
}

func (r record) appendTo(b []byte) []byte {
	b = append(b, r.deaths, r.blamed, 0)
	if r.crowded {
		b[len(b)-1] |= recordCrowded
	}
	if r.doubtful {
		b[len(b)-1] |= recordDoubtful
	}
	b = binary.BigEndian.AppendUint16(b, uint16(min((r.age+ageUnit-1)/ageUnit, math.MaxUint16))) //nolint:gosec // bounded
	return binary.BigEndian.AppendUint16(b, r.company)
}

func recordFrom(b []byte) record {
	return record{
		deaths: b[0], blamed: min(b[0], b[1]), crowded: b[2]&recordCrowded != 0, doubtful: b[2]&recordDoubtful != 0,
		age: time.Duration(binary.BigEndian.Uint16(b[3:])) * ageUnit, company: binary.BigEndian.Uint16(b[5:]),
	}
}

// remains is what a process that has died has left in the file.
type remains struct {
	aliveMs uint32
	open    []noted
	records map[uint64]record
}

// parseNotes returns nil unless the contents are those of a process with this boot id.
func parseNotes(contents []byte, bootID string) *remains {
	if len(contents) < slotBytes || !bytes.Equal(contents[:aliveOffset], header(bootID)[:aliveOffset]) {
		return nil
	}
	found := &remains{aliveMs: binary.BigEndian.Uint32(contents[aliveOffset:]), records: map[uint64]record{}}
	for s := range slices.Chunk(contents[slotBytes:len(contents)/slotBytes*slotBytes], slotBytes) {
		switch id, sort := binary.BigEndian.Uint64(s), Sort(s[8]); {
		case id == 0:
		case sort == 0 && s[9] > 0:
			found.records[id] = recordFrom(s[9:])
		case sort != 0:
			found.open = append(found.open, noted{id, sort, s[9], binary.BigEndian.Uint32(s[10:])})
		}
	}
	return found
}

// count adds the death to the records.
func (m *remains) count() {
	var trials, running []noted // running has the other turns and commands that had not returned
	for _, n := range m.open {
		switch {
		case n.is(flagTrial):
			trials = append(trials, n)
		case n.sort != Attempt && !n.is(flagReturned):
			running = append(running, n)
		}
	}
	struck := m.open
	if len(trials) > 0 { // the attempts that ran beside a trial were too old to be its cause
		struck = slices.Concat(trials, running)
	}
	culprit, crowded := blame(trials, running)
	company := 0
	for _, n := range struck {
		if n.sort == Attempt {
			company++
		}
	}
	counted := map[uint64]bool{} // equal pieces may be open together
	for _, n := range struck {
		if counted[n.id] {
			continue
		}
		counted[n.id] = true
		r := m.records[n.id]
		r.deaths, r.company = addCounts(r.deaths, 1), uint16(min(company, math.MaxUint16)) //nolint:gosec // bounded
		r.crowded = r.crowded || crowded && n.is(flagTrial)
		age := time.Duration(max(int32(m.aliveMs-n.beganMs), 0)) * time.Millisecond //nolint:gosec // it may have begun after the last tick
		r.age = max(r.age, age+TickEvery)
		if n.id == culprit {
			r.blamed = addCounts(r.blamed, 1)
			r.doubtful = r.doubtful || n.is(flagReturned) || age >= TickEvery
		}
		m.records[n.id] = r
	}
}

// blame returns the id of the suspect that has caused a death, 0 if that isn't clear. crowded says that
// it would be clear without the other turns.
//
// A turn takes so little time that it is hardly ever running by chance. An attempt, or a turn that has returned
// and may have left a goroutine, is blamed only if no other turn was running.
func blame(trials, running []noted) (id uint64, crowded bool) {
	short := slices.DeleteFunc(slices.Clone(trials), func(n noted) bool { return n.sort == Attempt })
	if len(short) > 0 {
		trials = short
	}
	switch {
	case len(trials) != 1, trials[0].is(flagCalm):
		return 0, false
	case trials[0].sort != Attempt && !trials[0].is(flagReturned):
		return trials[0].id, false
	case slices.ContainsFunc(running, func(n noted) bool { return n.is(flagBeside) }):
		return 0, true
	}
	return trials[0].id, false
}

// notes writes the slots of a file.
type notes struct {
	file   File // nil once the guard is closed, and if it has none
	failed func(error)
	used   int64
	free   []int64
}

// take returns the offset of a free slot.
func (n *notes) take() int64 {
	if last := len(n.free) - 1; last >= 0 {
		offset := n.free[last]
		n.free = n.free[:last]
		return offset
	}
	n.used++
	return n.used * slotBytes
}

func (n *notes) release(offset int64) {
	n.put(offset, slot{})
	n.free = append(n.free, offset)
}

func (n *notes) memory() uint64 {
	if n.file == nil {
		return 0
	}
	return n.file.Memory()
}

func (n *notes) put(offset int64, s slot) { n.write(offset, s[:]) }

func (n *notes) write(offset int64, b []byte) {
	if n.file == nil {
		return
	}
	if _, err := n.file.WriteAt(b, offset); err != nil {
		n.abandon(err)
	}
}

// abandon gives up the file, because a stale note could blame innocent work.
func (n *notes) abandon(err error) {
	_ = n.file.Clear() // there is nothing else to try
	n.file = nil
	n.failed(err)
}
