// Package room judges whether the disks of a node have room, for the logs of topics and for Raft groups.
//
// As a disk fills, its writers stop in this order:
//
//	| appends to logs | margin: what logs must still write | headroom of Raft groups | their reserve |
//
// A disk that holds only logs has just the margin. A shortage ends only with room to spare, so a disk
// that hovers around a mark doesn't change its verdict all the time.
package room

import (
	"path/filepath"
	"slices"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

// Disks are the disks of one node. It is safe for concurrent use.
type Disks struct {
	data *Disk

	mu  sync.Mutex
	all []*Disk
}

var extensionID = extensions.NextExtensionID()

// ExtensionID implements protoactor's extensions.Extension.
func (*Disks) ExtensionID() extensions.ExtensionID { return extensionID }

// Install gives a node's system its disks. The data directory is "" if the node has none.
func Install(system *actor.ActorSystem, dataDir string) *Disks {
	s := &Disks{}
	if dataDir != "" {
		s.data = realDisk(dataDir)
		s.data.holdsData = true
		s.data.measure()
		s.all = []*Disk{s.data}
	}
	system.Extensions.Register(s)
	return s
}

// ForLogs returns the disk of a directory, or the node's simulated disk if dir is "". It may block.
// It returns nil if the system runs no node, or if there is nothing to measure.
func ForLogs(system *actor.ActorSystem, dir string, simulated func() (free, size int64, known bool)) *Disk {
	if system == nil || dir == "" && simulated == nil {
		return nil
	}
	s, ok := system.Extensions.Get(extensionID).(*Disks)
	if !ok {
		return nil
	}
	d := &Disk{ask: simulated}
	if dir != "" {
		d = realDisk(dir)
	}
	d = s.share(d)
	d.mu.Lock()
	d.holdsLogs = true
	d.mu.Unlock()
	d.measure()
	return d
}

// share returns the known disk on the same volume, and adds d if there is none.
func (s *Disks) share(d *Disk) *Disk {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, known := range s.all {
		if known.volume == d.volume {
			return known
		}
	}
	s.all = append(s.all, d)
	return d
}

// Data returns the disk of the data directory, or nil.
func (s *Disks) Data() *Disk { return s.data }

// All returns the disks in the order of their first use.
func (s *Disks) All() []*Disk {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.all)
}

func realDisk(dir string) *Disk {
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	v, known := volumeAround(dir)
	if !known {
		v.ID = dir
	}
	return &Disk{dir: dir, volume: v.ID, block: blockSize, ask: func() (int64, int64, bool) {
		now, known := volumeAround(dir)
		return now.Free, now.Size, known
	}}
}

// volumeAround also works for a directory that isn't created yet, or that was removed.
func volumeAround(dir string) (filesystem.Volume, bool) {
	for ; ; dir = filepath.Dir(dir) {
		if v, known := filesystem.VolumeOf(dir); known || dir == filepath.Dir(dir) {
			return v, v.Size > 0
		}
	}
}
