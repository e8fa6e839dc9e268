package outbox

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// exemptAppends is how many appends a follower gets at once after it has read, or has rejected an append.
const exemptAppends = 32

// Limits say what a leader may hold back for one follower. When a limit is reached, the follower gets its deferred appends.
type Limits struct {
	Appends int           // that are merged
	Bytes   int           // of their entries
	Delay   time.Duration // of the first one
	// SkipHeartbeats lets appends replace heartbeats. A follower may then hear nothing for two heartbeat intervals.
	SkipHeartbeats bool
}

// Appends holds back those appends of a leader that no commit waits for, and merges them with the next ones to the same follower. An append costs a follower an answer
// and a sync, whatever its size. There are two sorts:
//
//   - A notice is an append without entries, which tells a follower that the commit index has grown. The next append contains that index, too.
//   - A deferred append has entries, and is for a voter that the quorum doesn't need because others acknowledge earlier. Only busy groups defer appends.
//
// A busy group also skips heartbeats to followers that acknowledge appends. To Raft all this is a slow network that loses messages, so
// it has no effect on safety. Call Reset before use.
type Appends struct {
	limits    Limits
	pace      pace
	followers []follower // those that have acknowledged most come first, and of equal ones those that did so first
}

// follower is what a leader remembers about the appends to one replica.
type follower struct {
	id       uint64
	match    uint64 // the highest index that it has acknowledged
	told     uint64 // the commit index in its last append, sent or held
	exempt   int    // how many of the next appends are not deferred
	held     *raftpb.Message
	deferred int           // appends with entries in held
	bytes    int           // of their data
	since    time.Duration // when the first of them was deferred

	wasSent, hasAdvanced bool // since the last heartbeat was due: it was sent an append; match has grown
}

// Reset forgets everything. It is called when the replica starts, and when its role or the members change.
func (a *Appends) Reset(limits Limits) {
	*a = Appends{limits: limits, pace: pace{maxDelay: limits.Delay}}
}

func (a *Appends) find(id uint64) int {
	for i := range a.followers {
		if a.followers[i].id == id {
			return i
		}
	}
	return -1
}

// Filter returns the messages of a leader that are sent now. voters are those of the group, with the leader; if there are none, no append is deferred.
// Filter may change the messages.
func (a *Appends) Filter(messages []*raftpb.Message, voters []uint64, now time.Duration) []*raftpb.Message {
	var out []*raftpb.Message
	for _, m := range messages {
		if m.GetType() == raftpb.MsgApp {
			out = a.filterAppend(out, m, voters, now)
			continue
		}
		switch i := a.find(m.GetTo()); {
		case i >= 0 && m.GetType() == raftpb.MsgHeartbeat && len(m.GetContext()) == 0 && a.skipHeartbeat(&a.followers[i]): // one with a context confirms reads
		case i >= 0 && m.GetType() == raftpb.MsgReadIndexResp: // the read waits for the entries up to the commit index
			a.followers[i].exempt = exemptAppends
			out = a.followers[i].release(append(out, m))
		default:
			out = append(out, m)
		}
	}
	return out
}

// skipHeartbeat reports whether appends and their answers have done the work of the heartbeat that is due.
func (a *Appends) skipHeartbeat(f *follower) bool {
	skip := a.limits.SkipHeartbeats && a.pace.isBusy() && f.wasSent && f.hasAdvanced
	f.wasSent, f.hasAdvanced = false, false
	return skip
}

func (a *Appends) filterAppend(out []*raftpb.Message, m *raftpb.Message, voters []uint64, now time.Duration) []*raftpb.Message {
	i := a.find(m.GetTo())
	if i < 0 {
		i, a.followers = len(a.followers), append(a.followers, follower{id: m.GetTo()})
	}
	f := &a.followers[i]
	a.pace.note(lastIndex(m), m.GetCommit(), now)
	if f.deferred > 0 && !a.canMerge(f, m) {
		f.told = m.GetCommit()
		return append(f.release(out), m)
	}
	// RawNode also sends appends without entries to find out what a follower has lost. They repeat the commit index.
	hold := m.GetCommit() > f.told || f.deferred > 0
	f.merge(m, now)
	if len(m.GetEntries()) > 0 {
		hold = f.exempt == 0 && f.deferred < a.limits.Appends && f.bytes < a.limits.Bytes && a.pace.mayDefer(now-f.since) && a.isSpare(i, voters)
		f.exempt = max(f.exempt-1, 0)
	}
	if hold {
		return out
	}
	return f.release(out)
}

// canMerge reports whether an append continues the deferred ones, and is so small that the result is no larger than twice the limit.
func (a *Appends) canMerge(f *follower, m *raftpb.Message) bool {
	return m.GetTerm() == f.held.GetTerm() && m.GetIndex() == lastIndex(f.held) && dataBytes(m) <= a.limits.Bytes
}

func dataBytes(m *raftpb.Message) (bytes int) {
	for _, e := range m.GetEntries() {
		bytes += len(e.GetData())
	}
	return bytes
}

func lastIndex(m *raftpb.Message) uint64 { return m.GetIndex() + uint64(len(m.GetEntries())) }

// isSpare reports whether a follower is a voter, and the voters before it are a quorum with the leader.
func (a *Appends) isSpare(i int, voters []uint64) bool {
	ahead := 0
	for j := range i {
		if slices.Contains(voters, a.followers[j].id) {
			ahead++
		}
	}
	return ahead >= len(voters)/2 && slices.Contains(voters, a.followers[i].id)
}

// merge adds an append to the held one, or replaces a notice with it.
func (f *follower) merge(m *raftpb.Message, now time.Duration) {
	if f.told = m.GetCommit(); f.deferred == 0 {
		m.Entries = slices.Clip(m.Entries) // the array belongs to RawNode
		f.held, f.since = m, now
	} else {
		f.held.Entries, f.held.Commit = append(f.held.Entries, m.GetEntries()...), m.Commit
	}
	if len(m.GetEntries()) > 0 {
		f.deferred, f.bytes = f.deferred+1, f.bytes+dataBytes(m)
	}
}

// release appends the held message to out, if there is one.
func (f *follower) release(out []*raftpb.Message) []*raftpb.Message {
	if f.held != nil {
		out, f.wasSent = append(out, f.held), true
	}
	f.held, f.deferred, f.bytes = nil, 0, 0
	return out
}

// Answered notes a follower's MsgAppResp of the present term.
func (a *Appends) Answered(m *raftpb.Message) {
	i := a.find(m.GetFrom())
	switch {
	case i < 0:
	case m.GetReject(): // it has to catch up
		a.followers[i].exempt = exemptAppends
	case m.GetIndex() > a.followers[i].match:
		a.followers[i].match, a.followers[i].hasAdvanced = m.GetIndex(), true
		for ; i > 0 && a.followers[i].match > a.followers[i-1].match; i-- {
			a.followers[i], a.followers[i-1] = a.followers[i-1], a.followers[i]
		}
	}
}

// Deadline returns when the leader must call Release, and false if it need not. moreToCommit says that the commit index is going to grow again: notices
// then wait for that without a deadline, and followers learn the commit index from heartbeats meanwhile.
func (a *Appends) Deadline(moreToCommit bool) (deadline time.Duration, ok bool) {
	deadline = a.pace.overdue()
	for i := range a.followers {
		f := &a.followers[i]
		if f.deferred > 0 {
			deadline = min(deadline, f.since+a.limits.Delay)
		}
		ok = ok || f.deferred > 0 || f.held != nil && !moreToCommit
	}
	return deadline, ok
}

// Distant reports whether the quorum is far away, which means that no commit since the last Reset was quick.
func (a *Appends) Distant() bool { return a.pace.meanCommit > 0 && !a.pace.wasQuick }

// Empty reports whether no append is held back.
func (a *Appends) Empty() bool {
	_, held := a.Deadline(false)
	return !held
}

// Release returns all appends that are held back.
func (a *Appends) Release() (out []*raftpb.Message) {
	for i := range a.followers {
		out = a.followers[i].release(out)
	}
	return out
}
