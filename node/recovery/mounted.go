package recovery

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// The directory of snapshots may be a mount, or a link to another disk. Then it stays where it is,
// and its content moves between hidden directories within it. Nothing is copied, so the data
// directory needs no room for snapshots. The archive and the staging directory get a link. No
// directory of a group begins with a dot.
const (
	mountedStaging = ".recovery.tmp" // the new snapshots, until the old ones are archived
	mountedReady   = ".recovery.new" // those of them that are not in place yet
)

// snapshotsAreMounted reports whether the directory of snapshots must stay in its place. It tries a
// rename, because a bind mount has the device number of the directory around it.
func snapshotsAreMounted(dir string) (bool, error) {
	place := filepath.Join(dir, SnapshotsDirectory)
	if isLink(place) {
		_, err := os.Stat(place)
		return true, err
	}
	if info, err := os.Stat(place); err != nil || !info.IsDir() {
		return false, ignoreMissing(err)
	}
	outside, inside := filepath.Join(dir, ".probe"), filepath.Join(place, ".probe")
	if err := os.WriteFile(outside, nil, 0o600); err != nil {
		return false, err
	}
	if os.Rename(outside, inside) != nil {
		return true, os.Remove(outside)
	}
	return false, os.Remove(inside)
}

func isLink(path string) bool {
	_, err := os.Readlink(path)
	return err == nil
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// groupDirectories returns the names in a directory of snapshots that belong to the node's state.
func groupDirectories(place string) ([]string, error) {
	entries, err := os.ReadDir(place)
	var names []string
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") && e.Name() != "lost+found" {
			names = append(names, e.Name())
		}
	}
	return names, ignoreMissing(err)
}

// holdsState reports whether one of stateNames exists. A mount without snapshots doesn't count.
func holdsState(dir, name string) (bool, error) {
	place := filepath.Join(dir, name)
	if name == SnapshotsDirectory {
		if mounted, err := snapshotsAreMounted(dir); err != nil {
			return false, err
		} else if mounted {
			groups, err := groupDirectories(place)
			return len(groups) > 0, err
		}
	}
	_, err := os.Stat(place)
	return err == nil, ignoreMissing(err)
}

func moveGroups(from, to string) error {
	groups, err := groupDirectories(from)
	if err != nil || len(groups) == 0 {
		return err
	}
	for _, name := range groups {
		if err := os.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	return errors.Join(logstore.SyncDirectory(to), logstore.SyncDirectory(from))
}

// linkHidden creates a hidden directory in the mount, and makes it the snapshots of owner, which is
// a directory within the data directory.
func linkHidden(dir, owner, hidden string) error {
	place := filepath.Join(dir, SnapshotsDirectory)
	if err := errors.Join(os.MkdirAll(filepath.Join(place, hidden), 0o700), os.MkdirAll(owner, 0o700)); err != nil {
		return err
	}
	if link := filepath.Join(owner, SnapshotsDirectory); !isLink(link) {
		if err := os.Symlink(filepath.Join("..", SnapshotsDirectory, hidden), link); err != nil {
			return err
		}
	}
	return errors.Join(logstore.SyncDirectory(place), logstore.SyncDirectory(owner), logstore.SyncDirectory(dir))
}

func archiveMounted(dir, archive string) error {
	place, hidden := filepath.Join(dir, SnapshotsDirectory), "."+filepath.Base(archive)
	if err := linkHidden(dir, archive, hidden); err != nil {
		return err
	}
	return moveGroups(place, filepath.Join(place, hidden))
}

// prepareStaging removes what an earlier attempt has staged, and directs new snapshots to the mount
// if there is one.
func prepareStaging(dir string) error {
	if err := removeStaging(dir); err != nil {
		return err
	}
	if mounted, err := snapshotsAreMounted(dir); err != nil || !mounted {
		return err
	}
	return linkHidden(dir, stagingDir(dir), mountedStaging)
}

func removeStaging(dir string) error {
	place := filepath.Join(dir, SnapshotsDirectory)
	if err := errors.Join(os.RemoveAll(stagingDir(dir)), logstore.SyncDirectory(dir)); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(filepath.Join(place, mountedStaging)), os.RemoveAll(filepath.Join(place, mountedReady)))
}

// replaceMounted archives the old snapshots and moves the staged ones into place. The rename between
// the two tells a repeated call whose snapshots it finds in the mount.
func replaceMounted(dir, archive string) error {
	place := filepath.Join(dir, SnapshotsDirectory)
	staged, ready := filepath.Join(place, mountedStaging), filepath.Join(place, mountedReady)
	if _, err := os.Stat(staged); err == nil {
		if archive != "" {
			if err := archiveMounted(dir, archive); err != nil {
				return err
			}
		}
		if err := errors.Join(os.Rename(staged, ready), logstore.SyncDirectory(place)); err != nil {
			return err
		}
	}
	if _, err := os.Stat(ready); err != nil {
		return errors.Join(errors.New("the staged snapshots are missing: is their disk mounted?"), err)
	}
	return moveGroups(ready, place)
}
