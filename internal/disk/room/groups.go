package room

import "time"

// calmTime is after how long a shortage ends on a disk that has room again, but none to spare.
const calmTime = time.Minute

// Groups describes the disk of the Raft groups' states, in bytes.
type Groups struct {
	Free        uint64
	Checkpoints uint64 // the room for the checkpoints of changes that were accepted
	Largest     uint64 // the records of the largest state
	Total       uint64 // the records of all states
}

// ForCopy returns the room that a copy of a state needs.
func ForCopy(records uint64) uint64 { return records + records/2 }

// Reserve is what must stay free: the room for checkpoints, and for a copy of the largest state.
func (g Groups) Reserve() uint64 { return g.Checkpoints + ForCopy(g.Largest) }

// toSpare is more than the free space varies by under overwrites, while files keep little garbage.
func (g Groups) toSpare() uint64 { return g.Checkpoints/2 + g.Total/8 }

// NearReserve reports whether files should keep little garbage. That begins well above the mark at which a shortage
// ends. Otherwise the garbage that its end allows would cause the next one.
func (g Groups) NearReserve() bool { return g.Free < g.Reserve()+2*g.toSpare() }

// Spent reports whether further growth would take the room that a follower needs to catch up after deletes: that for
// a snapshot as large as its own state.
func (g Groups) Spent() bool { return g.Checkpoints > 0 && g.Free < g.Checkpoints/2+g.Largest }

// FitsSnapshot reports whether a snapshot can be received, and then imported in place of a state file of some size.
// One that makes the state grow must also leave room for checkpoints.
func (g Groups) FitsSnapshot(bytes, replaced uint64) bool {
	imported := bytes + bytes/16
	if replaced > 0 && bytes > replaced+replaced/16 && imported+g.Checkpoints/2 > g.Free+replaced {
		return false
	}
	return bytes <= g.Free && bytes+imported <= g.Free+replaced
}

// Shortage remembers whether the Raft groups are short of room. Each change moves leaderships, so it must be rare.
type Shortage struct {
	short  bool
	lacked time.Duration // when the reserve was last incomplete
}

// Judge takes a measurement, and reports whether the groups are short of room.
func (s *Shortage) Judge(g Groups, now time.Duration) bool {
	room := int64(g.Free) - int64(g.Reserve())
	if room < 0 {
		s.lacked = now
	}
	s.short = isShort(s.short && now-s.lacked < calmTime, room, int64(g.toSpare()))
	return s.short
}
