package recovery

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/internal/start/datadir"
)

// ownership keeps a data directory usable for its node while root works on it, as under sudo.
type ownership struct {
	dir   string
	owner datadir.Owner
	// foreign names what the directory contained at first, apart from the node's state. That may be root's on purpose, as
	// the key of a CA is.
	foreign []string
}

// ownershipOf must be called before the directory is changed.
func ownershipOf(dir string) ownership {
	return ownership{dir: dir, owner: datadir.OwnerOf(dir), foreign: slices.DeleteFunc(namesIn(dir), isOfTheNode)}
}

// isOfTheNode also covers what an interrupted command has left.
func isOfTheNode(name string) bool {
	return name == lockName || name == stagingName || slices.Contains(stateNames, name) || strings.HasPrefix(name, "archive-")
}

func namesIn(dir string) (names []string) {
	entries, _ := os.ReadDir(dir) // a restore creates the directory, and removes it after a failure
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// restore gives the owner the node's state, all that is new in the directory, and the folders of some logs. If the
// snapshots are a link to another disk, the owner there counts.
func (o ownership) restore(logs ...Log) error {
	if o.owner == (datadir.Owner{}) {
		return nil
	}
	var paths []string
	for _, name := range namesIn(o.dir) {
		if !slices.Contains(o.foreign, name) {
			paths = append(paths, filepath.Join(o.dir, name))
		}
	}
	for i := range logs {
		if folder := logs[i].Folder; folder != "" && !slices.Contains(paths, folder) {
			paths = append(paths, folder)
		}
	}
	err := o.owner.Take(paths...)
	if link := filepath.Join(o.dir, SnapshotsDirectory); isLink(link) {
		if target, missing := filepath.EvalSymlinks(link); missing == nil {
			err = errors.Join(err, datadir.OwnerOf(target).Take(target))
		}
	}
	return err
}
