package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Owner is the user who owns a data directory, for a command that runs as root. The node runs as that user, and couldn't
// open the files that root has created. The zero value does nothing.
type Owner struct {
	// dir is the data directory, or the nearest directory above it that existed.
	dir         string
	user, group int
}

// OwnerOf returns the owner of a directory. If that doesn't exist yet, its nearest parent counts. The result is zero unless
// this process runs as root and the owner is another user.
func OwnerOf(dir string) Owner {
	dir, err := filepath.Abs(dir)
	if err != nil || os.Geteuid() != 0 {
		return Owner{}
	}
	info, err := os.Stat(dir)
	for errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
		info, err = os.Stat(dir)
	}
	if err != nil {
		return Owner{}
	}
	user, group, _ := identify(info)
	return Owner{dir, user, group}
}

// Take gives the owner all of root's files at and below some paths, and the directories that lead to them from its own.
// A path need not exist.
func (o Owner) Take(paths ...string) error {
	if o.user == 0 {
		return nil
	}
	for _, path := range paths {
		if err := o.take(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("give %s to user %d, who owns %s: %w", path, o.user, o.dir, err)
		}
	}
	return nil
}

// take works within an [os.Root], so that no symbolic link of the owner can lead it to other files of root.
func (o Owner) take(path string) error {
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	top := o.dir
	name, err := filepath.Rel(top, path)
	if err != nil || !filepath.IsLocal(name) {
		top, name = filepath.Split(path)
	}
	root, err := os.OpenRoot(top)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // nothing was written through it
	if info, err := root.Lstat(name); err != nil || !info.IsDir() {
		return errors.Join(err, o.takeWithParents(root, name))
	}
	err = fs.WalkDir(root.FS(), filepath.ToSlash(name), func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return o.takeOne(root, name)
	})
	return errors.Join(err, o.takeWithParents(root, name))
}

func (o Owner) takeWithParents(root *os.Root, name string) error {
	for ; name != "."; name = filepath.Dir(name) {
		if err := o.takeOne(root, name); err != nil {
			return err
		}
	}
	return nil
}

// takeOne leaves a file with several names alone, because the owner may have linked it here.
func (o Owner) takeOne(root *os.Root, name string) error {
	info, err := root.Lstat(name)
	if err != nil {
		return err
	}
	if user, _, hasOtherNames := identify(info); user != 0 || hasOtherNames {
		return nil
	}
	return root.Lchown(name, o.user, o.group)
}
