package recovery

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// ErrNoState is returned by [Reset] if the data directory contains no state of a node.
var ErrNoState = errors.New("no state of a node")

// Reset moves the state of a stopped node to an archive within its data directory, and returns the archive's path. Other files, such
// as certificates and the app's own data, stay. At its next start the node joins its peers' cluster, or else its former one, as a new replica.
// If the directory of snapshots is a mount or a link, the snapshots stay on that disk, and the
// archive links to them. An interrupted Reset can be repeated.
func Reset(dir string, now time.Time) (archive string, err error) {
	if err := CheckInterrupted(dir); err != nil {
		return "", err
	}
	if _, err := os.Stat(dir); err != nil {
		return "", fmt.Errorf("%w in %s: %w", ErrNoState, dir, err)
	}
	ownership := ownershipOf(dir)
	defer func() { err = errors.Join(err, ownership.restore()) }()
	lock, err := logstore.LockDirectory(dir)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	mounted, err := snapshotsAreMounted(dir)
	if err != nil {
		return "", err
	}
	archive = unusedArchive(dir, now)
	moved := false
	for _, name := range slices.Backward(stateNames) { // the log first, because a node can't start with a log and no snapshots
		holds, err := holdsState(dir, name)
		switch {
		case err != nil:
		case !holds:
			continue
		case mounted && name == SnapshotsDirectory:
			err = archiveMounted(dir, archive)
		default:
			err = moveToArchive(dir, archive, name)
		}
		if err != nil {
			return "", fmt.Errorf("archive %s, which a repeated reset finishes: %w", name, err)
		}
		moved = true
	}
	if !moved {
		return "", fmt.Errorf("%w in %s", ErrNoState, dir)
	}
	return archive, nil
}

// unusedArchive returns the path for an archive. A second one within a second gets a number, so that
// it doesn't overwrite the first.
func unusedArchive(dir string, now time.Time) string {
	first := filepath.Join(dir, "archive-"+now.UTC().Format("20060102T150405Z"))
	path := first
	for number := 2; ; number++ {
		if _, err := os.Lstat(path); err != nil {
			return path
		}
		path = fmt.Sprintf("%s-%d", first, number)
	}
}

func moveToArchive(dir, archive, name string) error {
	if err := os.MkdirAll(archive, 0o700); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(dir, name), filepath.Join(archive, name)); err != nil {
		return err
	}
	return errors.Join(logstore.SyncDirectory(archive), logstore.SyncDirectory(dir))
}
