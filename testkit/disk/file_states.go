package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint/statefile"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// stateDirectory has the product's state files, beside the log.
const stateDirectory = "states"

// stateDisk opens the state files for the host's present life. Their cache has room for a few blocks.
func (f *fileStore) stateDisk(d *Disk) checkpoint.Disk {
	dir := filepath.Join(f.dir, stateDirectory)
	states, err := statefile.OpenDisk(dir, logstore.GroupsWithState(f), 4*4096+1024, actors.NoMetrics)
	if err != nil {
		d.fail(err)
		return stateDisk{d, d.host.Life()}
	}
	states.Shrink()
	states.ObserveSyncs(func(path string) {
		if err := f.synced.note(filepath.Join(f.dir, stateDirectory), path); err != nil {
			d.fail(err)
		}
	})
	return &realStates{states, f, f.dir, d}
}

// realStates hides what differs between two runs: the free space, and what the system has cached.
type realStates struct {
	checkpoint.Disk
	store *fileStore
	dir   string // of the life that has opened it
	disk  *Disk
}

func (*realStates) Free() (uint64, bool) { return 0, false }

func (*realStates) Temp() (checkpoint.Temp, error) { return &tempFile{}, nil }

func (s *realStates) Open(group string) (checkpoint.File, error) { return s.wrap(s.Disk.Open(group)) }

func (s *realStates) Create(group string) (checkpoint.File, error) {
	if s.dir != s.store.dir {
		return nil, logstore.ErrStopped
	}
	return s.wrap(s.Disk.Create(group))
}

func (s *realStates) wrap(file checkpoint.File, err error) (checkpoint.File, error) {
	if file == nil {
		return nil, err
	}
	s.store.states = append(s.store.states, file)
	return &realState{File: file, disk: s.disk}, err
}

type realState struct {
	checkpoint.File
	disk *Disk
}

func (f *realState) Write(changes stored.Changes, head []byte) error {
	if err := f.disk.drawPostponed(); err != nil {
		return err
	}
	f.disk.host.World().Count("checkpoint")
	return f.File.Write(changes, head)
}

func (f *realState) Size() checkpoint.Size {
	size := f.File.Size()
	size.File = size.Records
	return size
}

func (f *realState) Merge(c checkpoint.Conditions) (bool, error) {
	worked, err := f.File.Merge(c)
	if worked {
		f.disk.host.World().Count("merge")
	}
	return worked, err
}

func (f *realState) Tree() stored.Tree { return realTree{f.File.Tree(), f.disk} }

type realTree struct {
	stored.Tree
	disk *Disk
}

func (t realTree) Warm(string) bool { return t.disk.drawWarm() }

func (t realTree) WarmSpan(stored.Span) bool { return t.disk.drawWarm() }

// closeStates closes the state files of a process that has ended.
func (f *fileStore) closeStates() {
	for _, file := range f.states {
		_ = file.Close() // most are closed already
	}
	f.states = nil
}

// copyStates adds the content of the state files to a copy of the disk.
func (f *fileStore) copyStates(to map[string]*stateCommit) error {
	dir, err := os.MkdirTemp("", "testkit")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := copyStateFiles(f.dir, dir); err != nil {
		return err
	}
	states, err := statefile.OpenDisk(filepath.Join(dir, stateDirectory), f.Groups(), 0, actors.NoMetrics)
	for _, group := range f.Groups() {
		var file checkpoint.File
		if err == nil {
			file, err = states.Open(group)
		}
		if file == nil {
			continue
		}
		c := &stateCommit{head: file.Head()}
		to[group], err = c, errors.Join(file.Tree().Scan(stored.From(""), func(k, v []byte) bool {
			c.records = append(c.records, stored.Change{Key: string(k), Value: v})
			return true
		}), file.Close())
	}
	return err
}

func copyStateFiles(from, to string) error {
	from = filepath.Join(from, stateDirectory)
	if _, err := os.Stat(from); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return os.CopyFS(filepath.Join(to, stateDirectory), os.DirFS(from))
}
