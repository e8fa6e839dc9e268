package memory

import (
	"bytes"
	"context"
	"io/fs"
	"maps"
	"slices"
)

// Disk is a storage.Disk for a restore, which runs while its node is stopped. It never fails and takes no time.
type Disk map[string][]byte

// List implements storage.Disk.
func (d Disk) List(context.Context) ([]string, error) { return slices.Sorted(maps.Keys(d)), nil }

// Create implements storage.Disk.
func (d Disk) Create(_ context.Context, name string) error {
	if d[name] == nil {
		d[name] = []byte{}
	}
	return nil
}

// Remove implements storage.Disk.
func (d Disk) Remove(_ context.Context, name string) error {
	delete(d, name)
	return nil
}

// Read implements storage.Disk.
func (d Disk) Read(ctx context.Context, name string, offset int64, length int) ([]byte, error) {
	data, err := Bucket(d).Get(ctx, name, offset, int64(length))
	return bytes.Clone(data), err
}

// Write implements storage.Disk.
func (d Disk) Write(ctx context.Context, name string, offset int64, data []byte) error {
	err := d.Truncate(ctx, name, max(offset+int64(len(data)), int64(len(d[name]))))
	if err == nil {
		copy(d[name][offset:], data)
	}
	return err
}

// Truncate implements storage.Disk.
func (d Disk) Truncate(_ context.Context, name string, size int64) error {
	content, exists := d[name]
	if !exists {
		return fs.ErrNotExist
	}
	d[name] = append(content, make([]byte, max(size-int64(len(content)), 0))...)[:size]
	return nil
}

// Sync implements storage.Disk.
func (Disk) Sync(context.Context, string) error { return nil }
