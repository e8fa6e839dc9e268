package raftactor

import (
	"encoding/binary"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// busyReads is how many read indexes a leader confirms within one period before it counts as busy.
const busyReads = 4

// readQuorum lets a busy leader confirm its reads with only as many followers as a quorum needs.
//
// Time is cut into periods. The first read of each goes to all followers, and the voters that answer it
// first get the other reads of that period. For each remaining follower the newest heartbeat is held back.
// It leaves after two periods, in case a follower of the quorum has failed. To Raft this is a slow
// network that loses messages, so it has no effect on safety.
type readQuorum struct {
	period time.Duration
	began  time.Duration
	first  uint64 // the position of the period's first read
	last   uint64 // and of its newest one
	reads  int    // in this period
	busy   bool   // in the period before

	answered []uint64 // the followers that have confirmed the first read, in that order
	held     []*raftpb.Message
}

// readPosition returns the read that a heartbeat or its response confirms, 0 if there is none.
func readPosition(m *raftpb.Message) uint64 {
	if t := m.GetType(); t != raftpb.MsgHeartbeat && t != raftpb.MsgHeartbeatResp || len(m.GetContext()) != 8 {
		return 0
	}
	return binary.LittleEndian.Uint64(m.GetContext())
}

// filter removes the messages of a leader that are held back. voters include the leader. Without
// voters, as in a joint configuration, all messages stay.
func (q *readQuorum) filter(messages []*raftpb.Message, voters []uint64, now time.Duration) []*raftpb.Message {
	return slices.DeleteFunc(messages, func(m *raftpb.Message) bool {
		position := readPosition(m)
		if position == 0 || m.GetType() != raftpb.MsgHeartbeat {
			return false
		}
		if position > q.last {
			q.count(position, now)
		}
		q.held = slices.DeleteFunc(q.held, func(older *raftpb.Message) bool { return older.GetTo() == m.GetTo() })
		if !q.busy || !q.isSpare(m.GetTo(), voters) {
			return false
		}
		q.held = append(q.held, m)
		return true
	})
}

// count notes a new read, which may begin a period.
func (q *readQuorum) count(position uint64, now time.Duration) {
	if q.reads == 0 || now >= q.began+q.period {
		q.busy = q.reads >= busyReads && now < q.began+2*q.period
		q.began, q.first, q.reads, q.answered = now, position, 0, q.answered[:0]
	}
	q.last = position
	q.reads++
}

// isSpare reports whether the voters that have answered before a follower are a quorum with the leader.
func (q *readQuorum) isSpare(id uint64, voters []uint64) bool {
	ahead := 0
	for _, other := range q.answered {
		if other == id {
			break
		}
		if slices.Contains(voters, other) {
			ahead++
		}
	}
	return len(voters) > 1 && ahead >= len(voters)/2
}

// note is given each response to a heartbeat of the present term.
func (q *readQuorum) note(m *raftpb.Message) {
	if q.reads > 0 && readPosition(m) >= q.first && !slices.Contains(q.answered, m.GetFrom()) {
		q.answered = append(q.answered, m.GetFrom())
	}
}

// deadline returns when the leader must call release, and false if it need not.
func (q *readQuorum) deadline() (time.Duration, bool) { return q.began + 2*q.period, len(q.held) > 0 }

// release returns the heartbeats that are held back.
func (q *readQuorum) release() (held []*raftpb.Message) {
	held, q.held = q.held, nil
	return held
}
