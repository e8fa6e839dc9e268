package memory

import (
	"bytes"
	"context"
	"io"
	"io/fs"

	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/node"
)

// Harm is what has happened to a stored object.
type Harm string

// The harms. An object that is Archived or Refused is listed, but can't be read.
const (
	Deleted   Harm = "deleted"
	Archived  Harm = "archived"
	Garbled   Harm = "garbled" // one byte in the middle differs
	Truncated Harm = "truncated"
	Refused   Harm = "refused" // with an error that says nothing about the object
)

// Harmed shows a bucket as if some of its objects had come to harm.
type Harmed struct {
	Bucket
	Harms map[string]Harm
}

// Get implements [node.Bucket].
func (h Harmed) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	data, exists := h.Bucket[name]
	switch harm := h.Harms[name]; {
	case !exists || harm == Deleted || harm == Archived:
		return nil, fs.ErrNotExist
	case harm == Refused:
		return nil, fs.ErrPermission
	case harm == Garbled:
		data = bytes.Clone(data)
		data[len(data)/2] ^= 0xff
	case harm == Truncated:
		data = data[:len(data)/2]
	}
	return Bucket{name: data}.Get(ctx, name, offset, length)
}

// List implements [node.Bucket].
func (h Harmed) List(ctx context.Context, folder, after string) (listed []node.BucketObject, _ error) {
	all, err := h.Bucket.List(ctx, folder, after)
	for _, o := range all {
		harm := h.Harms[folder+o.Name]
		if harm == Truncated {
			o.Size /= 2
		}
		if harm != Deleted {
			listed = append(listed, o)
		}
	}
	return listed, err
}

// ReadPoint reads all of a point as a restore does, and returns the first error.
func ReadPoint(b node.Bucket, p points.Point, keys packing.Keys) error {
	ctx := context.Background()
	r, err := points.Open(ctx, b, p)
	if err != nil {
		return err
	}
	r.Keys = keys
	for _, chain := range r.Chains {
		if _, err := io.Copy(io.Discard, r.Snapshot(ctx, chain)); err != nil {
			return err
		}
		for _, err := range r.Log(ctx, chain) {
			if err != nil {
				return err
			}
		}
	}
	for _, l := range r.Logs {
		for _, err := range r.Pieces(ctx, l, nil) {
			if err != nil {
				return err
			}
		}
	}
	return nil
}
