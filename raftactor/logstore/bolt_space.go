package logstore

import (
	"os"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

// onlyShrinks reports whether ops contain no entries.
func onlyShrinks(ops []op) bool {
	for i := range ops {
		if len(ops[i].entries) > 0 {
			return false
		}
	}
	return true
}

// LogBytes returns the size of a group's entries in the file.
func (s *bolt) LogBytes(group string) uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var bytes uint64
	if g, ok := s.index.groups[group]; ok {
		for _, r := range g.runs {
			bytes += uint64(r.at.bytes)
		}
	}
	return bytes
}

// Size returns the sizes of the files and of the live entries.
func (s *bolt) Size() Size {
	var size Size
	if info, err := os.Stat(filepath.Join(s.dir, DatabaseFile)); err == nil {
		size.File = uint64(info.Size())
	}
	if info, err := os.Stat(filepath.Join(s.dir, JournalFile)); err == nil {
		size.Journal = uint64(info.Size())
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, seg := range s.index.segments {
		size.Live += seg.live
	}
	return size
}

// FreeBytes asks the system for the free space on the disk of the data directory.
func (s *bolt) FreeBytes() (uint64, bool) {
	free, known := filesystem.FreeAt(s.dir)
	return uint64(max(free, 0)), known
}

// snapshotRoom estimates the size of the largest snapshot that any group may take next: its last snapshot plus the entries since.
func (s *bolt) snapshotRoom() int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var room uint64
	for _, g := range s.index.groups {
		size := uint64(minSnapshotRoom)
		if g.snapshot != nil {
			size += g.snapshot.Size
		}
		for _, r := range g.runs {
			size += uint64(r.at.bytes)
		}
		room = max(room, size)
	}
	return int64(room)
}

const minSnapshotRoom = 1 << 20
