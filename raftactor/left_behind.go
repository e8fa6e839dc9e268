package raftactor

import (
	"math"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// A follower that fills its disk can't store the deletes that would empty it. So while its group can spare it, it stops
// taking entries before that. The deletes then lie after entries that it has no room for, and reach it in a snapshot.

const (
	// leftBehindLag is the lag from which a leader assumes that a follower that is short of room has stopped.
	leftBehindLag = 3 * time.Second
	// offerPause is how long a leader waits before it offers such a follower another snapshot of about the same size.
	offerPause = 30 * time.Second
	// growthShare is the part of a spent disk's free space by which a state may still grow, because overwrites make it vary.
	growthShare = 32
)

// staysBehind reports whether a follower takes no entries, because it would exceed its budget for logs or use up its disk.
// If the group needs it, it takes them anyway, or the deletes that end the shortage couldn't commit.
func (a *accounting) staysBehind() bool {
	if !a.room.spared {
		return false
	}
	free, spent := a.group.checkpoints.Spent()
	hasGrown := a.room.fitted > 0 && a.stateBytes > a.room.fitted+free/growthShare
	return a.account.LogStuck() || spent && a.usage.OnDisk && (hasGrown || a.account.NoRoom())
}

// noteSize follows the size of the state.
func (a *accounting) noteSize() {
	r := &a.room
	_, spent := a.group.checkpoints.Spent()
	if !spent || r.fitted == 0 {
		r.fitted = max(a.stateBytes, 1)
	}
	if r.peak = max(r.peak, a.stateBytes); len(r.short) == 0 && a.group.isLeader() {
		r.peak = a.stateBytes
	}
}

// isLeftBehind reports whether a follower has stopped for lack of room, and the group can do without it.
func (s *snapshotter) isLeftBehind(id, match uint64) bool {
	a := &s.budget
	return a.room.short[id] != 0 && a.usage.OnDisk && a.account.MajorityHasRoom() &&
		s.writes.appended.Of(match, s.view.Last, s.env.Boot()) > leftBehindLag
}

// prefersSnapshot reports whether a snapshot is more likely to fit on a follower's disk than the entries that it lacks.
func (s *snapshotter) prefersSnapshot(id uint64, pr tracker.Progress) bool {
	a := &s.budget
	return pr.State != tracker.StateSnapshot && s.isLeftBehind(id, pr.Match) &&
		(a.stateBytes < a.room.peak-a.room.peak/8 || a.logBytes > a.stateBytes)
}

// skipsEntries reports whether a leader should remove its log, so that Raft sends such a snapshot.
func (s *snapshotter) skipsEntries() (skips bool) {
	if len(s.budget.room.short) == 0 || !s.isLeader() {
		return false
	}
	s.node.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		skips = skips || pr.Match+1 >= s.storage.First && s.prefersSnapshot(id, pr)
	})
	return skips
}

// matchOfReceiver returns the index after which the receiver of a snapshot needs entries. One that has installed
// it and has stopped again needs none, and must not make the group's writes wait.
func (s *snapshotter) matchOfReceiver(id uint64) uint64 {
	pr := s.node.Status().Progress[id]
	if pr.Match+1 >= s.storage.First && s.prefersSnapshot(id, pr) {
		return math.MaxUint64
	}
	return pr.Match
}

// failedOffer is the last snapshot that a follower didn't take.
type failedOffer struct {
	at    time.Duration
	bytes uint64
}

// withholds reports whether a follower would refuse a snapshot again. Each attempt copies the whole state.
func (s *snapshotter) withholds(to, bytes uint64) bool {
	last, failed := s.failedOffers[to]
	return failed && s.budget.room.short[to] != 0 && s.budget.account.MajorityHasRoom() &&
		s.env.Boot() < last.at+offerPause && bytes >= last.bytes-last.bytes/8
}

func (s *snapshotter) offerFailed(to, bytes uint64) {
	if s.budget.room.short[to] == 0 {
		return
	}
	if s.failedOffers == nil {
		s.failedOffers = map[uint64]failedOffer{}
	}
	s.failedOffers[to] = failedOffer{at: s.env.Boot(), bytes: bytes}
}
