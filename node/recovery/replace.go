package recovery

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/node/internal/start/datadir"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// ErrInterrupted is returned for a data directory whose replacement was interrupted.
var ErrInterrupted = datadir.ErrInterrupted

const (
	stagingName = datadir.Staging
	commitName  = datadir.Commit
)

// stateNames are the files and directories that a recovery or restore replaces.
var stateNames = []string{SnapshotsDirectory, logstore.JournalFile, logstore.DatabaseFile}

func stagingDir(dir string) string { return filepath.Join(dir, stagingName) }

// commit is the content of the file COMMIT. Once it exists in the staging directory, the replacement will be finished.
type commit struct {
	Cluster NewCluster `json:"cluster"`
}

// CheckInterrupted returns ErrInterrupted if a restore or recovery of this data directory is not finished. A node must not start on
// it.
func CheckInterrupted(dir string) error { return datadir.CheckInterrupted(dir) }

func replaceState(dir string, cluster *NewCluster) error {
	if err := commitStaging(dir, cluster); err != nil {
		return err
	}
	_, err := finishReplacement(dir)
	return err
}

func commitStaging(dir string, cluster *NewCluster) error {
	b, err := json.Marshal(commit{Cluster: *cluster})
	if err != nil {
		return err
	}
	if err := wholefile.Write(filepath.Join(stagingDir(dir), commitName), b); err != nil {
		return err
	}
	return logstore.SyncDirectory(dir)
}

// finishReplacement moves the staged state into the data directory and the old state to the archive. It returns nil if nothing is
// staged. Every step can be repeated: what is still in the staging directory was not moved yet, and its predecessor is archived first.
func finishReplacement(dir string) (*NewCluster, error) {
	stage := stagingDir(dir)
	b, err := os.ReadFile(filepath.Join(stage, commitName)) //nolint:gosec // within the operator's directory
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var c commit
	if err == nil {
		err = json.Unmarshal(b, &c)
	}
	if err != nil {
		return nil, fmt.Errorf("finish the replacement of the data in %s: %w", dir, err)
	}
	for _, name := range stateNames {
		if err := replaceOne(dir, stage, c.Cluster.Archive, name); err != nil {
			return nil, fmt.Errorf("finish the replacement of the data in %s: %w", dir, err)
		}
	}
	return &c.Cluster, removeStaging(dir)
}

func replaceOne(dir, stage, archive, name string) error {
	next, place := filepath.Join(stage, name), filepath.Join(dir, name)
	if isLink(next) {
		return replaceMounted(dir, archive)
	}
	if _, err := os.Stat(next); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if _, err := os.Stat(place); err == nil && archive != "" {
		if err := moveToArchive(dir, archive, name); err != nil {
			return err
		}
	}
	return errors.Join(os.Rename(next, place), logstore.SyncDirectory(dir), logstore.SyncDirectory(stage))
}
