// Package statewiring joins a node's snapshot files, its store of checkpoints and the machine of durable
// kinds, whose states that store keeps. It also reads the states in a restore point, because package
// points has only the format, and knows neither Raft's applier nor the metadata.
package statewiring

import (
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint/statefile"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
)

// directory is a stored format: the place of the state files within the directory of snapshots. So
// they are on the disk that was chosen for the size of the state, and tools move both together. No
// group's directory has a dot in its name.
const directory = "state.d"

// Files is snapshot files with checkpoints beside them.
type Files struct {
	snapshots.Files
	store *checkpoint.Store
}

// Checkpoints implements checkpoint.Holder.
func (f *Files) Checkpoints() *checkpoint.Store { return f.store }

// With returns snapshot files with a store on a disk.
func With(files snapshots.Files, disk checkpoint.Disk, m actors.Metrics) *Files {
	return &Files{files, checkpoint.New(disk, new(durable.Replica).NewMachine().(stored.Exporter), m)}
}

// Open returns the snapshot files in dir with the checkpoints of some groups. The caller closes
// the store.
func Open(dir string, groups []string, cacheBytes uint64, m actors.Metrics) (*Files, error) {
	files, err := snapshots.OpenDirectory(dir)
	if err != nil {
		return nil, err
	}
	disk, err := statefile.OpenDisk(filepath.Join(dir, directory), groups, cacheBytes, m)
	if err != nil {
		return nil, err
	}
	return With(files, disk, m), nil
}

// HasPagedFiles reports whether using the result of Open would convert files.
func HasPagedFiles(dir string) bool { return statefile.HasPaged(filepath.Join(dir, directory)) }
