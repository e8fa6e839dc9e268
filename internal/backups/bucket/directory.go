package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

const (
	// tempPrefix begins the name of a file that is still being written.
	tempPrefix = ".tmp-"
	// tempLifetime is the age at which such a file is taken for what a crash has left.
	tempLifetime = 24 * time.Hour
)

// Directory is a [Bucket] in a directory. That must exist: one that is missing is more likely a volume
// that isn't mounted than a new destination.
type Directory string

func (d Directory) path(name string) (string, error) {
	if name != "" && !filepath.IsLocal(filepath.FromSlash(name)) {
		return "", fmt.Errorf("%.200q is no name of an object", name)
	}
	// The error doesn't wrap the cause, which would pass for a missing object.
	switch info, err := os.Stat(string(d)); {
	case err != nil:
		return "", Outage(fmt.Errorf("the directory %s does not exist or can't be read: create or mount it", d))
	case !info.IsDir():
		return "", fmt.Errorf(`%s is a file, and restore points need a directory or a bucket: name one, or, for a file of "backup save", use "backup inspect" or "backup restore"`, d)
	}
	return filepath.Join(string(d), filepath.FromSlash(name)), nil
}

// Put implements [Bucket]. The file is durable when it returns.
func (d Directory) Put(_ context.Context, name string, data []byte) error {
	path, err := d.path(name)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), tempPrefix+"*")
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	for range strings.Count(name, "/") + 1 { // the folders may be new, too
		path = filepath.Dir(path)
		if err := filesystem.SyncDir(path); err != nil {
			return err
		}
	}
	return nil
}

// Get implements [Bucket].
func (d Directory) Get(_ context.Context, name string, offset, length int64) ([]byte, error) {
	path, err := d.path(name)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(path) //nolint:gosec // within the operator's directory
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	data := make([]byte, length)
	n, err := f.ReadAt(data, offset)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return data[:n], err
}

// List implements [Bucket].
func (d Directory) List(_ context.Context, folder, after string) ([]Object, error) {
	path, err := d.path(folder)
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var out []Object
	for _, e := range entries {
		name := e.Name()
		if e.IsDir() {
			name += "/"
		}
		if name <= after || strings.HasPrefix(name, tempPrefix) {
			continue
		}
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) { // it has just been deleted
			continue
		}
		if err != nil {
			return nil, err
		}
		out = append(out, Object{name, info.Size()})
	}
	slices.SortFunc(out, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

// Delete implements [Bucket]. It also removes what crashes have left beside the first object.
func (d Directory) Delete(_ context.Context, names []string) error {
	for i, name := range names {
		path, err := d.path(name)
		if err != nil {
			return err
		}
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if i == 0 {
			removeLeftovers(filepath.Dir(path))
		}
	}
	return nil
}

// Pin implements [Volume]. It keeps the directory open, which prevents an ordinary unmount. On Linux its paths also begin
// at that descriptor, and so outlast a lazy unmount or a new mount. An [os.Root] would refuse an operator's symbolic links.
func (d Directory) Pin(use func(Bucket) error) error {
	path, err := d.path("")
	if err != nil {
		return err
	}
	f, err := os.Open(path) //nolint:gosec // the operator's directory
	if err != nil {
		return Outage(errors.New(err.Error())) // the cause could pass for a missing object
	}
	defer func() { _ = f.Close() }() // it was only held
	held := fmt.Sprint("/proc/self/fd/", f.Fd())
	if _, err := os.Lstat(held); err != nil {
		return use(d)
	}
	return use(wrapped{Directory(held), func(ctx context.Context, call func(context.Context) error) error {
		if err := call(ctx); err != nil {
			return rewordedError{err, strings.ReplaceAll(err.Error(), held, path)}
		}
		return nil
	}})
}

type rewordedError struct {
	cause error
	text  string
}

func (e rewordedError) Error() string { return e.text }
func (e rewordedError) Unwrap() error { return e.cause }

// removeLeftovers ignores errors, because the next call tries again.
func removeLeftovers(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), tempPrefix) {
			continue
		}
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > tempLifetime {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}
