// Package checkpoint keeps the states of a node's groups on disk, for machines that implement
// stored.Machine.
//
// A checkpoint is the state of a group at one index. It takes the place of a snapshot in the log,
// but has no snapshot file: it is the last commit of the group's [File], which only the changes are
// written to. The commit comes first, and the log refers to it afterwards, so the file may be ahead
// of the log's reference. A snapshot is made only when another node needs one, see [OpenSnapshot].
package checkpoint

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// Store has the checkpoints of one node. It is safe for concurrent use.
type Store struct {
	disk   Disk
	export stored.Exporter
	meter  meters

	largest atomic.Uint64 // the highest Size.Records at the last Tend
	records atomic.Uint64 // their sum

	// See judge.
	lastFree    atomic.Uint64
	nearReserve atomic.Bool
	spent       atomic.Bool

	mu      sync.Mutex
	groups  []*group // in the order in which they were first used
	byName  map[string]*group
	closed  bool
	written []merger // the files that have got a checkpoint since the last Tend

	room    claims
	scratch scratch
	tending tending
}

type meters struct {
	checkpoints actors.Counter
	damaged     actors.Counter
	postponed   actors.Counter
	fileBytes   actors.Gauge
	layers      actors.Gauge
	exported    actors.Counter
	imported    actors.Counter
	scrubbed    actors.Counter
}

// New returns the store on a disk.
func New(disk Disk, export stored.Exporter, m actors.Metrics) *Store {
	streamed := func(purpose string) actors.Counter {
		return m.Counter("rivven_state_streamed_bytes_total", "Bytes of whole states that were read or written.", "purpose", purpose)
	}
	s := &Store{disk: disk, export: export, byName: map[string]*group{}, meter: meters{
		checkpoints: m.Counter("rivven_state_checkpoints_total", "Checkpoints that were written to state files."),
		damaged:     m.Counter("rivven_state_damaged_total", "State files in which damage was found."),
		postponed:   m.Counter("rivven_state_postponed_total", "Operations on state files that were put off for lack of space, file descriptors, memory or access."),
		fileBytes:   m.Gauge("rivven_state_file_bytes", "Size of the state files of running replicas."),
		layers:      m.Gauge("rivven_state_layers", "The highest number of layers in a state file."),
		exported:    streamed("export"),
		imported:    streamed("import"),
		scrubbed:    streamed("scrub"),
	}}
	s.scratch.disk = disk
	s.scratch.size = m.Gauge("rivven_state_temporary_bytes", "Size of temporary files: snapshots, and what only a backup still needs.")
	s.scratch.refused = m.Counter("rivven_state_temporary_refused_total", "Temporary files that were given up because they would have taken the disk's reserve.")
	return s
}

// Disk returns the disk that New was given.
func (s *Store) Disk() Disk { return s.disk }

// A Holder is the snapshot files of a node that has a store beside them.
type Holder interface{ Checkpoints() *Store }

// Of returns the store beside a node's snapshot files, nil if there is none.
func Of(files Snapshots) *Store {
	if h, ok := files.(Holder); ok {
		return h.Checkpoints()
	}
	return nil
}

func (s *Store) all() []*group {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.groups)
}

var errClosed = errors.New("the store of checkpoints is closed")

// lock returns a group with its lock held.
func (s *Store) lock(name string) (*group, error) {
	for {
		s.mu.Lock()
		g, closed := s.byName[name], s.closed
		if g == nil && !closed {
			g = &group{store: s, name: name}
			s.byName[name], s.groups = g, append(s.groups, g)
		}
		s.mu.Unlock()
		if closed {
			return nil, errClosed
		}
		if g.mu.Lock(); !g.ended {
			return g, nil
		}
		g.mu.Unlock()
	}
}

// Remove deletes the checkpoint of a group that doesn't run.
func (s *Store) Remove(name string) error {
	g, err := s.lock(name)
	if err != nil {
		return err
	}
	defer g.mu.Unlock()
	err = g.discard()
	g.ended = true
	g.owner.Store(nil)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byName, name)
	s.groups = slices.DeleteFunc(s.groups, func(o *group) bool { return o == g })
	return err
}

// Close waits for the commits in progress, and closes all files.
func (s *Store) Close() (err error) {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	for _, g := range s.all() {
		g.mu.Lock()
		err = errors.Join(err, g.close())
		g.ended = true
		g.owner.Store(nil)
		g.mu.Unlock()
	}
	return err
}

// group is the file of one group, and who uses it.
type group struct {
	store *Store
	name  string

	// Readers report damage without the lock.
	owner   atomic.Pointer[Handle]
	damage  atomic.Pointer[logbase.DamageError]
	busy    atomic.Bool // see Handle.NoteBusy; each look at the file resets it
	imports atomic.Bool // see Handle.NoteImports

	mu        sync.Mutex
	ended     bool        // it is no longer in the store
	file      File        // nil if it is not open, or there is none
	last      *Checkpoint // of the file
	previous  *stored.Version
	unsettled bool // the machine still reads previous
	pins      []*pin
	upkeep    upkeep
}

func (g *group) wakeOwner() {
	if h := g.owner.Load(); h != nil {
		h.wake()
	}
}

// postpone is [Postpone], and counts the shortages.
func (s *Store) postpone(err error) error {
	err = Postpone(err)
	if errors.Is(err, ErrPostponed) {
		s.meter.postponed.Add(1)
	}
	return err
}

// failed judges every error of the group's file, and returns the error for the caller. A shortage only
// postpones the operation. Wrong content, an I/O error and a failed sync mean that the file can't be
// trusted, and its owner is told so.
func (g *group) failed(cause error) error {
	cause = g.store.postpone(cause)
	if errors.Is(cause, ErrPostponed) || errors.Is(cause, logbase.ErrNewerFormat) {
		return cause
	}
	if g.damage.CompareAndSwap(nil, &logbase.DamageError{Group: g.name, Detail: "state file: " + cause.Error()}) {
		g.store.meter.damaged.Add(1)
		g.wakeOwner()
	}
	if err := g.err(); err != nil {
		return err
	}
	return cause // the file was closed meanwhile
}

func (g *group) err() error {
	if damage := g.damage.Load(); damage != nil {
		return damage
	}
	return nil
}

// open opens the file unless it is open, and returns its checkpoint, nil if there is none.
func (g *group) open() (*Checkpoint, error) {
	if err := g.err(); err != nil || g.file != nil {
		return g.last, err
	}
	file, err := g.store.disk.Open(g.name)
	if err == nil && file != nil {
		err = g.use(file)
	}
	if err != nil {
		return nil, g.failed(err)
	}
	if file != nil && g.store.noteRecords(file) { // or a restarted follower would fill its disk before the next look
		g.store.judge()
	}
	return g.last, nil
}

// use continues from the last commit of a file.
func (g *group) use(file File) error {
	g.file = file
	next, err := decodeCheckpoint(file.Head())
	if err != nil {
		return err
	}
	if next.Ref.Group != g.name {
		return fmt.Errorf("it is that of group %q", next.Ref.Group)
	}
	if g.last != nil {
		g.previous = g.last.Records
	}
	next.Records = stored.NewVersion(file.Tree(), g.failed)
	g.last = next
	return nil
}

func (g *group) close() (err error) {
	g.previous.Retire()
	if g.last != nil {
		g.last.Records.Retire()
	}
	for len(g.pins) > 0 {
		g.unpin(g.pins[0])
	}
	g.store.scratch.set(&g.upkeep.held, 0)
	if g.file != nil {
		err = g.file.Close()
	}
	g.file, g.last, g.previous, g.upkeep = nil, nil, nil, upkeep{}
	g.unsettled = false
	g.damage.Store(nil)
	return err
}

// discard deletes the file. What a backup keeps of it stays readable, unless it is damaged.
func (g *group) discard() error {
	g.pins = slices.DeleteFunc(g.pins, func(p *pin) bool {
		p.detached.Store(p.kept && g.err() == nil)
		return p.detached.Load()
	})
	return g.store.postpone(errors.Join(g.close(), g.store.disk.Remove(g.name)))
}
