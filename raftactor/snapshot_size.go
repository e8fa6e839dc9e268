package raftactor

import "time"

// A snapshot writes the whole state. If one were taken after a fixed number of entries, the bytes that an entry costs would
// grow with the state. So kinds, and groups with Config.SnapshotBySize, wait until the log is as large as the last snapshot.

// maxReplayTime ends that wait for a group with SnapshotBySize. A restart applies the entries since the last snapshot again,
// and a log of small commands with a slow Apply could take hours.
const maxReplayTime = 5 * time.Second

// replayClock measures how long the state machine has worked on the entries since the last snapshot.
type replayClock struct {
	took  time.Duration
	began time.Duration // Snapshot or Restore ran until then, and their time doesn't count
}

func (c *replayClock) restart(now time.Duration) { *c = replayClock{began: now} }

// add counts a period in which entries waited for the state machine.
func (c *replayClock) add(from, to time.Duration) { c.took += to - max(from, c.began) }

// waitsForLog reports whether a snapshot that is due by the thresholds has to wait for a larger log.
func (s *snapshotter) waitsForLog() bool {
	bySize := s.ofKind || s.cfg.SnapshotBySize && s.replay.took < maxReplayTime
	ref := s.storage.Ref
	return bySize && ref != nil && s.bytes+entryOverhead*(s.applied-min(s.applied, ref.Index)) < ref.Size
}
