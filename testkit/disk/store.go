package disk

import (
	"io"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

// store is the disk as one life of the node sees it.
type store struct {
	disk   *Disk
	life   int
	notify func(logstore.Completion)
	closed bool

	generation, found uint64
}

var _ logstore.Store = (*store)(nil)

// Open returns what the host's present life finds on the disk, an error where a record is damaged. Generation is that of the life.
func (d *Disk) Open(generation uint64) (logstore.Store, snapshots.Files, error) {
	if err := d.damage.first(); err != nil {
		d.host.World().Count("damage found")
		return nil, nil, err
	}
	s := &store{disk: d, life: d.host.Life(), generation: generation, found: d.opened, notify: func(logstore.Completion) {}}
	d.opened = generation
	return s, files{d.files, d}, nil
}

func (s *store) Attach(notify func(logstore.Completion)) { s.notify = notify }

func (s *store) Submit(writes []logstore.GroupWrite, seq uint64) {
	d, notify := s.disk, s.notify
	if d.host.Life() != s.life {
		return
	}
	later := func(err error) {
		d.host.World().After(0, func() { d.host.WhenAwake(s.life, func() { notify(logstore.Completion{Seq: seq, Err: err}) }) })
	}
	if s.closed {
		later(logstore.ErrStopped)
		return
	}
	if d.point("write"); d.host.Life() != s.life {
		return
	}
	b := batch{seq: seq, writes: slices.Clone(writes), notify: notify, life: s.life}
	if d.full(b.writes) {
		d.host.World().Count("disk full")
		b.writes = nil
		b.notify = func(done logstore.Completion) {
			if done.Err == nil {
				done.Err = logstore.ErrNoSpace
			}
			notify(done)
		}
	}
	d.accept(b)
}

func entryBytes(writes []logstore.GroupWrite) int64 {
	var size int64
	for i := range writes {
		for _, e := range writes[i].Entries {
			size += int64(proto.Size(e))
		}
	}
	return size
}

// SetIdentity is synchronous, and durable when it returns.
func (s *store) SetIdentity(id logstore.Identity, groups []logstore.GroupWrite) error {
	d := s.disk
	if s.closed || d.host.Life() != s.life {
		return logstore.ErrStopped
	}
	if d.point("write"); d.host.Life() != s.life {
		return logstore.ErrStopped
	}
	id.Generation = d.durable.Identity().Generation // the store below has no generations of its own
	if err := d.durable.SetIdentity(id, groups); err != nil {
		return err
	}
	d.point("durable")
	return nil
}

// RaiseGeneration is that of the real store.
func (s *store) RaiseGeneration(generation uint64) error {
	if s.closed || s.disk.host.Life() != s.life {
		return logstore.ErrStopped
	}
	s.generation, s.found, s.disk.opened = generation, s.generation, generation
	return nil
}

// WipeStep wipes the real files, if the disk has any. A log in memory keeps nothing that was removed.
func (s *store) WipeStep(_ bool, notify func(done bool, err error)) {
	var err error
	switch d := s.disk; {
	case s.closed || d.host.Life() != s.life:
		err = logstore.ErrStopped
	case d.stalled:
		err = logstore.ErrBusy
	case d.file != nil:
		err = d.file.wipe()
	}
	notify(err == nil, err)
}

// Generation returns the generation of the last process on the disk, 0 if there was none.
func (d *Disk) Generation() uint64 { return d.opened }

func (s *store) Identity() logstore.Identity {
	id := s.disk.durable.Identity()
	id.Generation, id.PreviousGeneration = s.generation, s.found
	return id
}

// SmallFile is a file beside the log that is written as a whole, as one life sees it.
type SmallFile struct {
	disk *Disk
	life int
}

// SmallFile returns the file for the host's present life.
func (d *Disk) SmallFile() *SmallFile { return &SmallFile{disk: d, life: d.host.Life()} }

// Read returns what was written last.
func (f *SmallFile) Read() ([]byte, error) { return f.disk.small, nil }

// Write replaces all of it, durably.
func (f *SmallFile) Write(b []byte) error {
	if f.disk.host.Life() != f.life {
		return logstore.ErrStopped
	}
	f.disk.small = b
	return nil
}

// Close completes what was submitted.
func (s *store) Close() error {
	d := s.disk
	for !s.closed && d.host.Life() == s.life && len(d.unsynced) > 0 {
		b := d.unsynced[0]
		d.unsynced = d.unsynced[1:]
		b.notify(d.sync(b))
	}
	s.closed = true
	return nil
}

func (s *store) Groups() []string                       { return s.disk.durable.Groups() }
func (s *store) State(group string) logstore.GroupState { return s.disk.durable.State(group) }

// LogBytes lets the node's budget count the log.
func (s *store) LogBytes(group string) uint64 {
	if sized, ok := s.disk.durable.(logstore.Sized); ok {
		return sized.LogBytes(group)
	}
	return 0
}

// Size is unknown, because a simulated disk has no files.
func (s *store) Size() logstore.Size { return logstore.Size{} }

func (s *store) Entries(group string, lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	entries, err := s.disk.durable.Entries(group, lo, hi, maxBytes)
	if err != nil || s.disk.damage.none() {
		return entries, err
	}
	for _, e := range entries {
		if s.disk.damage.entry(group, e.GetIndex()) {
			s.disk.host.World().Count("damage found")
			return nil, &logstore.DamageError{Group: group, Index: e.GetIndex(), Detail: "checksum does not match"}
		}
	}
	return entries, nil
}

func (s *store) Term(group string, index uint64) (uint64, error) {
	return s.disk.durable.Term(group, index)
}

// files are the disk's snapshots as one life sees them. A snapshot is there, synced, once it is committed.
type files struct {
	snapshots.Files
	disk *Disk
}

func (f files) Open(ref logstore.SnapshotRef) (io.ReadCloser, error) {
	if f.disk.damage.snapshot(ref.Group, ref.Index) {
		f.disk.host.World().Count("damage found")
		return nil, &logstore.DamageError{Group: ref.Group, Index: ref.Index, Detail: "snapshot: checksum does not match"}
	}
	return f.Files.Open(ref)
}

// List skips what is damaged, as a directory of files does.
func (f files) List(group string) ([]logstore.SnapshotRef, error) {
	refs, err := f.Files.List(group)
	return slices.DeleteFunc(refs, func(ref logstore.SnapshotRef) bool { return f.disk.damage.snapshot(group, ref.Index) }), err
}

// Damaged finds what List skips.
func (f files) Damaged(group string) ([]snapshots.Damaged, error) {
	refs, err := f.Files.List(group)
	var out []snapshots.Damaged
	for _, ref := range refs {
		if f.disk.damage.snapshot(group, ref.Index) {
			out = append(out, snapshots.Damaged{Ref: logstore.SnapshotRef{Group: group, Index: ref.Index, Term: ref.Term}, Detail: "checksum does not match"})
		}
	}
	return out, err
}

func (f files) Remove(ref logstore.SnapshotRef) error {
	delete(f.disk.damage.snapshots[ref.Group], ref.Index)
	return f.Files.Remove(ref)
}

func (f files) Create(ref logstore.SnapshotRef) (snapshots.Writer, error) {
	w, err := f.Files.Create(ref)
	if err != nil {
		return nil, err
	}
	return &snapshotWriter{Writer: w, disk: f.disk, life: f.disk.host.Life()}, nil
}

type snapshotWriter struct {
	snapshots.Writer
	disk *Disk
	life int
}

func (w *snapshotWriter) Write(p []byte) (int, error) {
	if d := w.disk; d.drawSnapshotErr() {
		d.host.World().Count("snapshot write failed")
		return 0, errWrite
	}
	return w.Writer.Write(p)
}

// Commit is a sync of its own; its failure ends this snapshot alone.
func (w *snapshotWriter) Commit() (logstore.SnapshotRef, error) {
	d := w.disk
	if d.model.SyncErr > 0 && d.rand.snapshot.Float64() < d.model.SyncErr {
		d.host.World().Count("snapshot sync failed")
		w.Abort()
		return logstore.SnapshotRef{}, errSync
	}
	if d.point("snapshot"); d.host.Life() != w.life {
		return logstore.SnapshotRef{}, errSync
	}
	ref, err := w.Writer.Commit()
	if err == nil {
		d.drawSnapshotDamage(ref)
		if d.observer.Snapshot != nil {
			d.observer.Snapshot(ref)
		}
	}
	return ref, err
}

// Entry returns a synced entry of a group's log, or nil. It ignores damage.
func (d *Disk) Entry(group string, index uint64) *raftpb.Entry {
	if entries, _ := d.durable.Entries(group, index, index+1, 0); len(entries) > 0 {
		return entries[0]
	}
	return nil
}
