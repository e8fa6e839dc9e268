package eventlog

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// Disk stores a node's logs. It is a [Dir] in production, and a testkit.AppDisk in tests. Values that stand
// for the same files must be equal.
type Disk interface {
	List(ctx context.Context) ([]string, error)
	// Create and Remove are durable when they return, and can be repeated.
	Create(ctx context.Context, name string) error
	Remove(ctx context.Context, name string) error
	// Read returns fewer bytes only at the end of the file.
	Read(ctx context.Context, name string, offset int64, length int) ([]byte, error)
	// Write and Truncate are durable after Sync.
	Write(ctx context.Context, name string, offset int64, data []byte) error
	Truncate(ctx context.Context, name string, size int64) error
	Sync(ctx context.Context, name string) error
}

// Dir is a directory with a folder for each topic. It keeps no file open, so idle partitions need no descriptors.
type Dir string

// slots limits the open files, and with them the threads that wait for the disk.
var slots = make(chan struct{}, 64)

func limited(call func() error) error {
	slots <- struct{}{}
	defer func() { <-slots }()
	return call()
}

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

func (d Dir) with(name string, flag int, use func(*os.File) error) error {
	return limited(func() error {
		f, err := os.OpenFile(d.path(d.find(name)), flag, 0o600)
		if err != nil {
			return err
		}
		return errors.Join(use(f), f.Close())
	})
}

func (d Dir) syncFolder(name string) error {
	if runtime.GOOS == "windows" { // has no such call
		return nil
	}
	return d.with(name, os.O_RDONLY, (*os.File).Sync)
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// List implements [Disk].
func (d Dir) List(context.Context) (names []string, err error) {
	err = fs.WalkDir(os.DirFS(string(d)), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			names = append(names, inOwnFolder(name))
		}
		return unlessMissing(err)
	})
	return names, err
}

// Create implements [Disk].
func (d Dir) Create(_ context.Context, name string) error {
	if err := limited(func() (err error) { name, err = d.place(name); return err }); err != nil {
		return err
	}
	err := d.with(name, os.O_WRONLY|os.O_CREATE, func(*os.File) error { return nil })
	return errors.Join(err, d.syncFolder(filepath.Dir(name)), d.syncFolder("."), d.syncFolder(".."))
}

// Remove implements [Disk].
func (d Dir) Remove(_ context.Context, name string) error {
	err := limited(func() error { name = d.find(name); return os.Remove(d.path(name)) })
	return errors.Join(unlessMissing(err), unlessMissing(d.syncFolder(filepath.Dir(name))))
}

// Read implements [Disk].
func (d Dir) Read(_ context.Context, name string, offset int64, length int) (data []byte, err error) {
	err = d.with(name, os.O_RDONLY, func(f *os.File) error {
		info, err := f.Stat()
		if err == nil && offset < info.Size() {
			data = make([]byte, min(int64(length), info.Size()-offset))
			_, err = f.ReadAt(data, offset)
		}
		return err
	})
	return data, err
}

// Write implements [Disk].
func (d Dir) Write(_ context.Context, name string, offset int64, data []byte) error {
	return d.with(name, os.O_WRONLY, func(f *os.File) error {
		_, err := f.WriteAt(data, offset)
		return err
	})
}

// Truncate implements [Disk].
func (d Dir) Truncate(_ context.Context, name string, size int64) error {
	return d.with(name, os.O_WRONLY, func(f *os.File) error { return f.Truncate(size) })
}

// Sync implements [Disk].
func (d Dir) Sync(_ context.Context, name string) error {
	return d.with(name, os.O_WRONLY, (*os.File).Sync)
}
