package snapshots

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// NewMemory returns snapshot files that are kept in memory, for tests and nodes without a disk. It is safe for concurrent use.
func NewMemory() Files {
	return &memory{files: make(map[refKey]memoryFile)}
}

type memory struct {
	mu    sync.Mutex
	files map[refKey]memoryFile
}

type memoryFile struct {
	ref  logbase.SnapshotRef
	data []byte
}

func (m *memory) Create(ref logbase.SnapshotRef) (Writer, error) {
	return &memoryWriter{sum: dataChecksum{ref: ref}, to: m}, nil
}

func (m *memory) Open(ref logbase.SnapshotRef) (io.ReadCloser, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	file, ok := m.files[keyOf(&ref)]
	if !ok || !sameData(&file.ref, &ref) {
		return nil, fmt.Errorf("%w: group %q, index %d, term %d", ErrNotFound, ref.Group, ref.Index, ref.Term)
	}
	return struct {
		io.ReadSeeker
		io.Closer
	}{bytes.NewReader(file.data), io.NopCloser(nil)}, nil
}

func (m *memory) List(group string) ([]logbase.SnapshotRef, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var refs []logbase.SnapshotRef
	for key, file := range m.files {
		if key.group == group {
			refs = append(refs, file.ref)
		}
	}
	slices.SortFunc(refs, newestFirst)
	return refs, nil
}

// Damaged returns nothing, because files in memory are not checked.
func (m *memory) Damaged(string) ([]Damaged, error) { return nil, nil }

func (m *memory) Remove(ref logbase.SnapshotRef) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.files, keyOf(&ref))
	return nil
}

type memoryWriter struct {
	sum  dataChecksum
	data []byte
	to   *memory
}

func (w *memoryWriter) Write(p []byte) (int, error) {
	if err := w.sum.add(p); err != nil {
		return 0, err
	}
	w.data = append(w.data, p...)
	return len(p), nil
}

func (w *memoryWriter) Commit() (logbase.SnapshotRef, error) {
	ref, err := w.sum.finish()
	if err != nil || ref.Size == 0 {
		return ref, err
	}
	w.to.mu.Lock()
	defer w.to.mu.Unlock()
	w.to.files[keyOf(&ref)] = memoryFile{ref: ref, data: w.data}
	return ref, nil
}

func (w *memoryWriter) Abort() { w.data = nil }
