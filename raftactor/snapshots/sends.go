package snapshots

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// catchUpTime is how long the log is kept for a follower that has received a snapshot. A follower that is slower than the clients' writes needs another snapshot in any case.
const catchUpTime = 10 * time.Second

// Sends has the snapshots that the leader of a group sends to followers, and knows which entries these need afterwards. The zero value has none.
type Sends struct {
	open map[uint64]*Sending // by receiver
	ends map[uint64]sendEnd  // by receiver
}

// Sending is a snapshot on its way to a follower.
type Sending struct {
	Token   uint64 // of the request to the snapshot actor
	Term    uint64 // of the leader
	Ref     *logbase.SnapshotRef
	Message *raftpb.Message // follows the data
	Percent atomic.Uint32   // see Send
}

// sendEnd says that a follower has received a snapshot and may still need the entries after it.
type sendEnd struct {
	index uint64        // of the snapshot
	until time.Duration // when the log stops waiting for it
}

// Idle reports whether no snapshot is being sent.
func (s *Sends) Idle() bool { return len(s.open) == 0 }

// InProgress reports whether a snapshot is being sent to a follower.
func (s *Sends) InProgress(to uint64) bool { return s.open[to] != nil }

// Percent returns how much of the snapshot that is being sent to it a follower has, from 0 to 100.
func (s *Sends) Percent(to uint64) uint32 {
	if sending := s.open[to]; sending != nil {
		return sending.Percent.Load()
	}
	return 0
}

// Begin notes a snapshot that is being sent. It replaces the one that its receiver was sent before.
func (s *Sends) Begin(sending *Sending) {
	if s.open == nil {
		s.open = make(map[uint64]*Sending)
	}
	s.open[sending.Message.GetTo()] = sending
}

// End returns the sending with that token, and forgets it. It returns nil if there is none.
func (s *Sends) End(token uint64) *Sending {
	for _, to := range slices.Sorted(maps.Keys(s.open)) {
		if sending := s.open[to]; sending.Token == token {
			delete(s.open, to)
			return sending
		}
	}
	return nil
}

// Received notes that the receiver has all data.
func (s *Sends) Received(sending *Sending, now time.Duration) {
	if s.ends == nil {
		s.ends = make(map[uint64]sendEnd)
	}
	s.ends[sending.Message.GetTo()] = sendEnd{sending.Ref.Index, now + catchUpTime}
}

// Cancel forgets all snapshots that are being sent, and returns their receivers.
func (s *Sends) Cancel() []uint64 {
	if len(s.open) == 0 {
		return nil
	}
	receivers := slices.Sorted(maps.Keys(s.open))
	s.open = nil
	return receivers
}

// Needed lowers an index to that of the first snapshot that is being sent: its receiver needs the entries after it.
func (s *Sends) Needed(index uint64) uint64 {
	for _, sending := range s.open {
		index = min(index, sending.Ref.Index)
	}
	return index
}

// NeededByReceivers lowers an index to the last entry that each receiver of a snapshot has. If the entries after that were removed, it would need one snapshot after
// the other for as long as clients write. match returns the last entry that a follower has acknowledged.
func (s *Sends) NeededByReceivers(index uint64, now time.Duration, match func(follower uint64) uint64) uint64 {
	maps.DeleteFunc(s.ends, func(_ uint64, e sendEnd) bool { return now > e.until })
	for _, id := range slices.Sorted(maps.Keys(s.ends)) {
		index = min(index, max(match(id), s.ends[id].index))
	}
	return index
}
