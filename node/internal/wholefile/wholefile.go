// Package wholefile reads and writes files as a whole. After a crash a file has its old or its new
// content, and a write that has returned is durable.
package wholefile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

// File is the wanted content of a path.
type File struct {
	Path string
	Data []byte
	Mode fs.FileMode // before the umask
}

// Write replaces one file, which only its owner may read.
func Write(path string, data []byte) error { return Replace(File{path, data, 0o600}) }

// Replace creates or replaces files that belong together, such as a key and its certificate. If one
// can't be written, none changes. A crash between two renames leaves the rest with the suffix
// ".new". A path must have one writer at a time.
func Replace(files ...File) error {
	const suffix = ".new"
	defer func() {
		for _, file := range files {
			_ = os.Remove(file.Path + suffix) // it exists only after a failure
		}
	}()
	for _, file := range files {
		_ = os.Remove(file.Path + suffix) // what a crash left may have a wider mode
		f, err := os.OpenFile(file.Path+suffix, os.O_WRONLY|os.O_CREATE|os.O_EXCL, file.Mode)
		if err != nil {
			return err
		}
		_, err = f.Write(file.Data)
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
			return err
		}
	}
	for _, file := range files {
		if err := os.Rename(file.Path+suffix, file.Path); err != nil {
			return err
		}
	}
	for _, file := range files {
		if err := syncParent(file.Path); err != nil {
			return err
		}
	}
	return nil
}

// Create makes a file for its owner that appears only if write succeeds. If the path exists before
// or after write, it is kept, and the error is [fs.ErrExist].
func Create(path string, write func(*os.File) error) error {
	if err := checkAbsent(path); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }() // it exists only after a failure
	if err := write(f); err != nil {
		return errors.Join(err, f.Close())
	}
	if err := errors.Join(f.Sync(), f.Close(), checkAbsent(path)); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return syncParent(path)
}

// MakeDir creates a directory and its missing parents durably, for their owner alone.
func MakeDir(dir string) error {
	dir = filepath.Clean(dir)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || filepath.Dir(dir) == dir {
		return os.MkdirAll(dir, 0o700) // it reports what is no directory
	}
	if err := MakeDir(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return syncParent(dir)
}

// maxBytes is the limit of Read. A bundle of all public CAs has a quarter of it.
const maxBytes = 1 << 20

// Read returns the content of a file of at most 1 MiB.
func Read(path string) ([]byte, error) {
	f, err := os.Open(path) //nolint:gosec // a path of the operator's own
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	b, err := io.ReadAll(io.LimitReader(f, maxBytes+1))
	if len(b) > maxBytes {
		return nil, fmt.Errorf("%s is larger than %d bytes", path, maxBytes)
	}
	return b, err
}

func checkAbsent(path string) error {
	if _, err := os.Lstat(path); err == nil {
		return &fs.PathError{Op: "create", Path: path, Err: fs.ErrExist}
	}
	return nil
}

func syncParent(path string) error { return filesystem.SyncDir(filepath.Dir(path)) }
