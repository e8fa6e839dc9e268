package segments

import "github.com/hupe1980/rivven-cluster/ringactor/topic"

// state is what the head file says about a log.
type state struct {
	id   topic.ID // 0 while the log is being dropped
	salt uint64   // begins each frame
	// The log consists of the segments first to last. Others from low to high are still to be removed.
	low, first, last, high uint64
	base                   int64 // the pos at which segment 0 begins
	start                  cursor
	// The frames before synced are durable. Open verifies those from check on.
	check  cursor
	synced int64
	run    uint32 // at least that of each frame before synced
	// cut means that the bytes after synced are still to be removed.
	cut bool
	// settled means that both slots have been synced, and differ at most in check, synced and run.
	settled bool
	variant

	// The remaining fields belong to version 2. saves counts the changes of the state, and is 0 in version 1.
	saves uint64
	// The events below the offset safe were acknowledged. It may lag, and a seal may change it.
	safe uint64
	memo extent
	// journaled means that the last segment may lack synced frames until the journal has been replayed. It takes the
	// place of the mark while the cluster may still go back to a release that knows no roster.
	journaled bool
	// isVersion3 gives a journaled state a magic of its own, with the fields of version 2. Only release 0.9 has stored
	// such a state without it.
	isVersion3 bool
	// trimmed is zero unless the log was trimmed beyond start, and the frames in between still linger in the files.
	// Such a state has version 4.
	trimmed cursor
	// floor is zero unless readers begin inside the first batch (floor.go). Such a state has version 5.
	floor topic.Position
	// mark is zero unless the log may rely on the journal without the flag journaled. Such a state has version 6.
	mark rosterMark
	landmarks
}

// extent is a part of the state file.
type extent struct {
	at, size int64
	sum      uint32
}

func (s *state) isVersion2() bool { return s.saves > 0 }

// syncTo notes that the frames are durable up to a tail. Open will verify them from check on.
func (s *state) syncTo(tail, check cursor) {
	s.synced = tail.pos
	s.check = check
}

// endWith makes a new segment the last one.
func (s *state) endWith(number uint64) {
	s.last = number
	s.high = number
}

// startAt makes the log begin at a place in the segment with the number first. The earlier segments are left over.
func (s *state) startAt(start cursor, isExact bool, first uint64) {
	s.start = start
	s.isStartExact = isExact
	s.first = first
}

// cutAt makes the log end at a place in the segment with the number last. All that follows is left over, including
// the one segment that a crash can leave before the state mentions it.
func (s *state) cutAt(end, check cursor, last uint64) {
	if last < s.last {
		s.high = max(s.high, s.last+1)
		s.last = last
	}
	s.syncTo(end, check)
	s.cut = true
	s.safe = min(s.safe, end.end.Offset)
}

// resetTo makes the log empty at a place. All of its frames are left over.
func (s *state) resetTo(at cursor) {
	s.high = max(s.high, s.last+1)
	s.last = 0
	s.base = at.pos
	s.landmarks = landmarks{}
	s.startAt(at, false, 0)
	s.syncTo(at, at)
	s.cut = true
	s.safe = at.end.Offset
	s.trimmed = cursor{}
	s.floor = topic.Position{}
}

// onTidied notes that nothing is left over any more.
func (s *state) onTidied() {
	s.low = s.first
	s.high = s.last
	s.cut = false
}
