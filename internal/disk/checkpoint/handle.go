package checkpoint

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// A Checkpoint is the state of a group at one index.
type Checkpoint struct {
	Ref *logbase.SnapshotRef
	// Prefix is what a snapshot has before the machine's data. Head is the machine's.
	Prefix  []byte
	Head    []byte
	Records *stored.Version
}

// encode returns the head of a file. Stored format: reference, prefix and head, each after its length.
func (c *Checkpoint) encode() []byte {
	ref, _ := proto.MarshalOptions{Deterministic: true}.Marshal(c.Ref.ToProto()) // its only string is valid
	return protowire.AppendBytes(protowire.AppendBytes(protowire.AppendBytes(nil, ref), c.Prefix), c.Head)
}

func decodeCheckpoint(head []byte) (*Checkpoint, error) {
	var parts [3][]byte
	for i := range parts {
		part, n := protowire.ConsumeBytes(head)
		if n < 0 {
			return nil, fmt.Errorf("head: %w", protowire.ParseError(n))
		}
		parts[i], head = part, head[n:]
	}
	encoded := new(logbase.SnapshotRef).ToProto()
	if err := proto.Unmarshal(parts[0], encoded); err != nil {
		return nil, fmt.Errorf("head: %w", err)
	}
	ref, err := logbase.SnapshotRefFromProto(encoded)
	return &Checkpoint{Ref: ref, Prefix: parts[1], Head: parts[2]}, err
}

// A Handle is the right of one instance of a replica to write its group's checkpoints.
type Handle struct {
	group *group
	wake  func()
}

var errReplaced = errors.New("the replica has started again")

// Open returns a handle, and ends the one before it. wake is called from any goroutine when
// [Handle.Err] or [Handle.Enabled] may have changed; it must not block.
func (s *Store) Open(name string, wake func()) (*Handle, error) {
	g, err := s.lock(name)
	if err != nil {
		return nil, err
	}
	defer g.mu.Unlock()
	if g.err() != nil {
		_ = g.close() // it is read again, because the fault may have passed
	}
	g.unsettled = false
	h := &Handle{group: g, wake: wake}
	g.owner.Store(h)
	return h, nil
}

// locked calls f with the lock of the group, unless the handle has ended.
func (h *Handle) locked(f func(*group) error) error {
	g := h.group
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.owner.Load() != h {
		return errReplaced
	}
	return f(g)
}

// Err returns a *logbase.DamageError once damage was found in the file. h may be nil.
func (h *Handle) Err() error {
	if h == nil {
		return nil
	}
	return h.group.err()
}

// NoteBusy tells the store that the state is changing, although its next checkpoint may be far off.
// h may be nil.
func (h *Handle) NoteBusy() {
	if h != nil {
		h.group.busy.Store(true)
	}
}

// Last returns the last checkpoint, nil if there is none.
func (h *Handle) Last() (last *Checkpoint, err error) {
	err = h.locked(func(g *group) (err error) {
		last, err = g.open()
		return err
	})
	return last, err
}

// Discard deletes the checkpoint, also a damaged one.
func (h *Handle) Discard() error { return h.locked((*group).discard) }

// Import reads a machine's snapshot into the first checkpoint of a group. next has all but the head
// and the records.
func (h *Handle) Import(next Checkpoint, m stored.Machine, snapshot io.Reader) (last *Checkpoint, err error) {
	s := h.group.store
	file, err := s.disk.Create(h.group.name)
	if err != nil {
		return nil, s.postpone(err)
	}
	fault := stored.Catch(func() {
		next.Head, err = m.Import(io.TeeReader(snapshot, counting{s.meter.imported}), func(changes stored.Changes) (*stored.Version, error) {
			if h.group.owner.Load() != h {
				return nil, errReplaced
			}
			err := file.Write(changes, nil)
			return stored.NewVersion(file.Tree(), func(err error) error { return err }), err
		})
	})
	if err = errors.Join(fault, err); err == nil {
		err = h.locked(func(g *group) error {
			err := g.publish(file, &next)
			file, last = nil, g.last
			return err
		})
	}
	if file != nil {
		err = errors.Join(err, file.Close())
	}
	return last, s.postpone(err)
}

// publish makes a file with all records the first one of the group. It closes it after an error.
func (g *group) publish(file File, next *Checkpoint) error {
	err := file.Write(stored.Changes{}, next.encode())
	if err == nil {
		err = file.Publish()
	}
	if err != nil {
		return errors.Join(err, file.Close(), g.store.disk.Remove(g.name))
	}
	return g.use(file)
}

// A Commit is a checkpoint that is about to be written.
type Commit struct {
	handle  *Handle
	base    *stored.Version
	next    Checkpoint
	bytes   uint64
	changes stored.Changes

	// The group's lock guards these.
	settled bool
	written *stored.Version
}

// Prepare freezes the changes of a machine. base is the version that it continues from, nil if all
// its records are changes. bytes is the size of its state.
func (h *Handle) Prepare(m stored.Machine, base *stored.Version, prefix []byte, bytes uint64) *Commit {
	c := &Commit{handle: h, base: base, next: Checkpoint{Prefix: prefix}, bytes: bytes}
	c.next.Head, c.changes = m.Freeze()
	return c
}

// Write makes the checkpoint durable, and returns the reference for the log. It may take long.
func (c *Commit) Write(at logbase.SnapshotRef) (logbase.SnapshotRef, error) {
	c.next.Ref = at.AsCheckpoint(c.bytes)
	release, err := c.handle.group.store.claimRoom(c.changes)
	defer release()
	defer c.handle.group.store.judge()
	if err != nil {
		return *c.next.Ref, err
	}
	return *c.next.Ref, c.handle.locked(func(g *group) error {
		last, err := g.open()
		switch {
		case err != nil:
			return err
		case c.settled || last == nil && c.base != nil || last != nil && last.Records != c.base:
			return errors.New("the state was replaced before its checkpoint was written")
		case last == nil:
			err = g.store.postpone(g.writeFirst(c))
		default:
			err = g.write(c)
		}
		if err == nil {
			c.written, g.unsettled = g.last.Records, true
			g.store.noteRecords(g.file)
			g.store.meter.checkpoints.Add(1)
		}
		return err
	})
}

// Settle returns the version that Write has made. If that is nil, it never makes one.
func (c *Commit) Settle() (written *stored.Version) {
	_ = c.handle.locked(func(g *group) error { // a handle that has ended writes nothing
		c.settled, written = true, c.written
		g.unsettled = false
		return nil
	})
	return written
}

func (g *group) write(c *Commit) error {
	g.previous.Retire()
	var err error
	if fault := stored.Catch(func() { err = g.file.Write(c.changes, c.next.encode()) }); fault != nil {
		return fault
	}
	if err == nil {
		err = g.use(g.file)
	}
	switch {
	case err == nil:
		g.upkeep.written = true
		g.store.noteWritten(g)
	default:
		err = g.failed(err)
	}
	return err
}

// partBytes bounds a transaction that fills a new file.
const partBytes = 2 << 20

// writeFirst writes a state that was all in memory, and so may be large.
func (g *group) writeFirst(c *Commit) error {
	file, err := g.store.disk.Create(g.name)
	if err != nil {
		return err
	}
	var next part
	for change := range c.changes.All() {
		if !next.add(change) {
			if err := next.writeTo(file); err != nil {
				return errors.Join(err, file.Close())
			}
		}
	}
	if err := next.writeTo(file); err != nil {
		return errors.Join(err, file.Close())
	}
	return g.publish(file, &c.next)
}

// part collects new records for one transaction.
type part struct {
	changes stored.List
	bytes   int
}

// add reports whether there is room for more.
func (p *part) add(c stored.Change) bool {
	const overhead = 128
	p.changes = append(p.changes, c)
	p.bytes += len(c.Key) + len(c.Value) + overhead
	return p.bytes < partBytes
}

func (p *part) writeTo(file File) error {
	changes := p.changes
	*p = part{}
	return file.Write(stored.Changes{Sorted: slices.Values(changes), Growth: changes.Size()}, nil)
}
