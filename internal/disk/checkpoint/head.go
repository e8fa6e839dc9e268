package checkpoint

import (
	"bytes"
	"io"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// OpenHead is [OpenSnapshot] for a reader that needs none of the records on disk. Of a checkpoint,
// the data has the machine's head in the place of its snapshot, which takes neither time nor space.
func OpenHead(files Snapshots, ref *logbase.SnapshotRef) (*logbase.SnapshotRef, io.ReadCloser, error) {
	s := Of(files)
	switch {
	case ref.Size == 0:
		return ref, io.NopCloser(bytes.NewReader(nil)), nil
	case s == nil || !ref.IsCheckpoint():
		return OpenSnapshot(files, ref)
	}
	g, err := s.lock(ref.Group)
	if err != nil {
		return nil, nil, err
	}
	defer g.mu.Unlock()
	last, err := g.open()
	if err != nil {
		return nil, nil, err
	}
	if last == nil || last.Ref.Index < ref.Index {
		return nil, nil, Missing(ref)
	}
	data, head := slices.Concat(last.Prefix, last.Head), *last.Ref
	head.Size, head.Checksum = uint64(len(data)), 0
	return &head, io.NopCloser(bytes.NewReader(data)), nil
}
