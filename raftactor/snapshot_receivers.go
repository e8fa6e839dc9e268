package raftactor

import (
	"maps"
	"slices"
	"time"
)

// A follower that has received a snapshot still has to verify and restore it, and takes no entries meanwhile. If the leader
// removed the entries after the snapshot in that time, the follower would need the next snapshot, and so on for as long as
// clients write. So the leader keeps them until the follower has caught up. The budget for logs takes precedence.
const (
	// receiverSilence ends the wait for a follower that doesn't answer.
	receiverSilence = 10 * time.Second
	// maxReceiverWait ends it for a follower whose Restore hangs, or that is slower than the clients.
	maxReceiverWait = 10 * time.Minute
)

// receiver is a follower that has been sent all data of a snapshot.
type receiver struct {
	index uint64 // of the snapshot
	at    time.Duration
}

func (s *snapshotter) noteReceiver(follower, index uint64) {
	if s.receivers == nil {
		s.receivers = map[uint64]receiver{}
	}
	s.receivers[follower] = receiver{index: index, at: s.env.Boot()}
}

// neededToCatchUp lowers an index to the last entry that all receivers of snapshots have. Only a leader may call it.
func (s *snapshotter) neededToCatchUp(index uint64) uint64 {
	if len(s.receivers) == 0 {
		return index
	}
	progress, needed := s.node.Status().Progress, index
	for _, follower := range slices.Sorted(maps.Keys(s.receivers)) {
		r := s.receivers[follower]
		pr, isMember := progress[follower]
		waited := s.env.Boot() - r.at
		silent := min(waited, s.network.silence(follower)) > receiverSilence
		caughtUp := pr.Match >= index && waited > receiverSilence
		if !isMember || silent || caughtUp || waited > maxReceiverWait {
			delete(s.receivers, follower)
			continue
		}
		needed = min(needed, max(pr.Match, r.index))
	}
	return needed
}
