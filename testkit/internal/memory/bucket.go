// Package memory keeps the backups of a simulated cluster in memory.
package memory

import (
	"context"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/node"
)

// Bucket is a bucket that never fails and takes no time.
type Bucket map[string][]byte

// Put implements [node.Bucket].
func (o Bucket) Put(_ context.Context, name string, data []byte) error {
	o[name] = data
	return nil
}

// Get implements [node.Bucket].
func (o Bucket) Get(_ context.Context, name string, offset, length int64) ([]byte, error) {
	data, ok := o[name]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return data[min(offset, int64(len(data))):min(offset+length, int64(len(data)))], nil
}

// List implements [node.Bucket].
func (o Bucket) List(_ context.Context, folder, after string) (listed []node.BucketObject, _ error) {
	for _, name := range slices.Sorted(maps.Keys(o)) {
		rest, inside := strings.CutPrefix(name, folder)
		entry := node.BucketObject{Name: rest, Size: int64(len(o[name]))}
		if i := strings.IndexByte(rest, '/'); i >= 0 {
			entry = node.BucketObject{Name: rest[:i+1]}
		}
		if inside && entry.Name > after {
			listed = append(listed, entry)
		}
	}
	return slices.Compact(listed), nil
}

// Delete implements [node.Bucket].
func (o Bucket) Delete(_ context.Context, names []string) error {
	for _, name := range names {
		delete(o, name)
	}
	return nil
}
