package logstore

import (
	"fmt"
	"io"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

// admits returns an error unless next differs from id only by a first cluster id and the initial configuration.
func (id Identity) admits(next Identity) error {
	switch {
	case id.ClusterID != "":
		return fmt.Errorf("%w: it belongs to cluster %s and can't be used for cluster %s", ErrForeign, id.ClusterID, next.ClusterID)
	case next.DirectoryID != id.DirectoryID || next.NodeID != id.NodeID || next.Generation != id.Generation:
		return fmt.Errorf("%w: it is directory %s of node %d, generation %d; not directory %s of node %d, generation %d",
			ErrForeign, id.DirectoryID, id.NodeID, id.Generation, next.DirectoryID, next.NodeID, next.Generation)
	case next.ClusterID == "":
		return fmt.Errorf("%w: the cluster id is missing", ErrForeign)
	}
	return nil
}

// LockDirectory locks a data directory against other processes until the result is closed. It fails with ErrLocked if another process has the
// lock. OpenBolt takes the same lock.
func LockDirectory(dir string) (io.Closer, error) {
	lock, err := filesystem.Lock(filepath.Join(dir, "LOCK"))
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	return lock, nil
}

// SyncDirectory makes renames within a directory durable.
func SyncDirectory(dir string) error { return filesystem.SyncDir(dir) }
